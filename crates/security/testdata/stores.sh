#!/usr/bin/env bash
# usage: stores.sh JAVA8_HOME JAVA11_HOME JAVA17_HOME JAVA25_HOME BCPROV_JAR
#
# Writes the files of stores/ with the tools that users have. PATH needs OpenSSL 3.4 or later and
# NSS. conda-forge has the packages openjdk, openssl and nss, and Debian has libbcprov-java.
# The certificates are for localhost, and valid from 2020 to 2120.
set -euo pipefail
export LC_ALL=C.UTF-8
declare -A homes=([8]=$1 [11]=$2 [17]=$3 [25]=$4)
bouncy=(-providerpath "$5" -providerclass org.bouncycastle.jce.provider.BouncyCastleProvider)
out=$(realpath "$(dirname "$0")")/stores
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
store=XYZZY-store key=XYZZY-key foreign='XYZZY-ä€🔑'
dates=(-not_before 20200101000000Z -not_after 21200101000000Z)
leaf=(-addext basicConstraints=CA:FALSE -addext 'subjectAltName=DNS:localhost,IP:127.0.0.1')

keytool() { "${homes[$1]}/bin/keytool" -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC "${@:2}" -noprompt; }

# `issue NAME FLAG...` writes NAME.key and NAME.crt.
issue() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "${dates[@]}" -subj "/CN=$1" \
    -keyout "$1.key" -out "$1.crt" "${@:2}"
}

# `generate JAVA FILE TYPE FLAG...` takes the steps of Kafka's manual.
generate() {
  local entry=(-keystore "$2" -storetype "$3" -storepass "$store" -alias own)
  [[ $3 != JKS ]] || entry+=(-keypass "$key")
  keytool "$1" -genkeypair "${entry[@]}" -dname CN=own "${@:4}"
  keytool "$1" -certreq "${entry[@]}" -file request
  openssl req -x509 -in request -CA middle.crt -CAkey middle.key "${dates[@]}" "${leaf[@]}" -out reply
  cat reply middle.crt ca.crt | keytool "$1" -importcert "${entry[@]}"
}

# `pack FILE NAME FLAG...` exports the key NAME. The issuers are out of order, among other CAs.
pack() {
  openssl pkcs12 -export -in "$2.crt" -inkey "$2.key" -name "$2" -certfile issuers -passout "pass:$store" -out "$1" "${@:3}"
}

# `copy FROM TO TYPE FLAG...` adds the entries of one store to another one.
copy() {
  keytool 17 -importkeystore -srckeystore "$1" -srcstorepass "$store" -destkeystore "$2" -deststoretype "$3" \
    -deststorepass "${password:-$store}" "${@:4}"
}

issue ca
issue middle -CA ca.crt -CAkey ca.key
issue namesake -subj /CN=middle -not_after 21210101000000Z
signed=(-CA middle.crt -CAkey middle.key "${leaf[@]}")
issue own "${signed[@]}"
issue renewed "${signed[@]}" -not_after 21100101000000Z
issue expired "${signed[@]}" -not_after 20210101000000Z
issue client "${signed[@]}" -addext extendedKeyUsage=clientAuth
issue stranger "${leaf[@]}"
cp ca.crt ca.pem
cp stranger.crt stranger.pem
cat namesake.crt ca.crt middle.crt >issuers

generate 8 java8.jks JKS -keyalg RSA
generate 8 java8.p12 PKCS12 -keyalg EC -J-Dkeystore.pkcs12.legacy
generate 11 java11.jks JKS -keyalg EC
generate 11 java11.p12 PKCS12 -keyalg RSA
generate 17 java17.jks JKS -keyalg Ed25519
generate 17 java17.p12 PKCS12 -keyalg EC
generate 25 java25.p12 PKCS12 -keyalg EC
trust=(-importcert -file ca.crt -alias ca -storepass "$store")
keytool 17 "${trust[@]}" -keystore java17.p12
keytool 17 -genseckey -keyalg AES -keysize 128 -alias secret -storepass "$store" -keystore java17.p12
keytool 8 "${trust[@]}" -keystore trust.jks -storetype JKS
keytool 11 "${trust[@]}" -keystore trust.p12
# Since Java 18, `cacerts` has this form.
keytool 25 "${trust[@]}" -keystore trust-open.p12 -J-Dkeystore.pkcs12.{certProtection,mac}Algorithm=NONE
keytool 17 "${trust[@]}" -keystore trust.jceks -storetype JCEKS
keytool 17 "${trust[@]}" -keystore trust.bcfks -storetype BCFKS "${bouncy[@]}"
keytool 8 -genkeypair -keyalg DSA -keysize 1024 -dname CN=own -keystore dsa.jks -storepass "$store" -keypass "$store"

openssl pkcs12 -export -nokeys -in ca.crt -passout "pass:$store" -out trust-openssl.p12
pack openssl.p12 own
pack renewed.p12 renewed
pack legacy.p12 own -legacy
pack rc4.p12 own -legacy -keypbe PBE-SHA1-RC4-128 -certpbe PBE-SHA1-RC2-128 -macalg sha512 -nomaciter
pack no-mac.p12 own -nomac -certpbe aes-128-cbc -keypbe des-ede3-cbc
pack plain.p12 own -keypbe NONE -certpbe NONE
pack pbmac1.p12 own -pbmac1_pbkdf2 -certpbe NONE
pack camellia.p12 own -keypbe camellia-128-cbc
pack empty.p12 own -keypbe PBE-SHA1-3DES -passout pass:
pack foreign.p12 own -keypbe PBE-SHA1-2DES -passout "pass:$foreign"
# OpenSSL 1.0 took each byte of a password as a character.
pack foreign-bytes.p12 own -legacy -passout "pass:$(iconv -f latin1 -t utf-8 <<<"$foreign")"
password=$foreign copy openssl.p12 foreign.jks JKS -srcalias own -destkeypass "$foreign"
copy java17.p12 bouncy.p12 PKCS12 -srcalias own -destprovidername BC "${bouncy[@]}"
certutil -N -d . --empty-password
openssl pkcs12 -export -in own.crt -inkey own.key -name own -CAfile issuers -chain -passout "pass:$store" -out part
pk12util -d . -i part -W "$store"
pk12util -d . -o nss.p12 -n own -W "$store"

for name in ca expired stranger client renewed; do
  pack part "$name" -certfile middle.crt
  copy part several.jks JKS
done
copy java11.p12 several.jks JKS
copy dsa.jks several.jks JKS

# `encrypt FILE COMMAND...` writes the encrypted key with its chain.
encrypt() { openssl "${@:2}" -in own.key -passout "pass:$key" | cat - own.crt middle.crt >"$1"; }
encrypt pkcs8.pem pkcs8 -topk8
encrypt pkcs8-des.pem pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default
encrypt traditional.pem ec -aes256 -no_public
encrypt traditional-des.pem ec -des3
encrypt slow.pem pkcs8 -topk8 -iter 5000001
install -m 644 -t "$out" ./*.{jks,p12,jceks,bcfks,pem}
