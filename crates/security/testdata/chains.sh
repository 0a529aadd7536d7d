#!/usr/bin/env bash
# Writes chains.txt: certificates of OpenSSL with algorithms that rcgen cannot produce. Each section
# has a name, the certificate of a client, and that of its CA. The keys are not kept.
set -euo pipefail
out=$(realpath "$(dirname "$0")")/chains.txt
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"

# key KIND FILE
key() {
  case $1 in
    rsa*) openssl genpkey -quiet -algorithm RSA -pkeyopt "rsa_keygen_bits:${1#rsa}" -out "$2" ;;
    ed448) openssl genpkey -quiet -algorithm ED448 -out "$2" ;;
    *) openssl genpkey -quiet -algorithm EC -pkeyopt "ec_paramgen_curve:$1" -out "$2" ;;
  esac
}

# chain NAME KEY_OF_THE_CA OPTIONS_OF_THE_SIGNATURE...
chain() {
  key "$2" ca.key
  openssl req -x509 -key ca.key -subj /CN=ca -days 36500 -out ca.pem
  echo "== $1"
  openssl req -new -key client.key -subj /CN=client |
    openssl x509 -req -CA ca.pem -CAkey ca.key -days 36500 -extfile <(echo basicConstraints=CA:FALSE) "${@:3}"
  cat ca.pem
}

key P-256 client.key
pss=(-sigopt rsa_padding_mode:pss -sigopt)
{
  chain p256-sha512 P-256 -sha512
  chain p384-sha512 P-384 -sha512
  chain p521-sha256 P-521 -sha256
  chain p521-sha384 P-521 -sha384
  chain p521-sha512 P-521 -sha512
  chain pss-2048-sha256 rsa2048 -sha256 "${pss[@]}" rsa_pss_saltlen:max
  chain pss-3072-sha384 rsa3072 -sha384 "${pss[@]}" rsa_pss_saltlen:max
  chain pss-4096-sha512 rsa4096 -sha512 "${pss[@]}" rsa_pss_saltlen:max
  chain pss-salt-of-40 rsa2048 -sha256 "${pss[@]}" rsa_pss_saltlen:40
  chain pss-1024 rsa1024 -sha256 "${pss[@]}" rsa_pss_saltlen:max
  chain rsa-sha1 rsa2048 -sha1
  chain rsa-1024 rsa1024 -sha256
  chain p256-sha224 P-256 -sha224
  chain brainpool brainpoolP256r1 -sha256
  chain ed448 ed448
} >"$out"
