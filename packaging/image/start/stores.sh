# shellcheck shell=bash
# The broker reads stores as Java does. This image also accepts the stores in PKCS #12 that only
# OpenSSL reads, and trusts the issuers of a key in a truststore. It replaces the variables for such
# stores with variables that hold their contents as PEM. No file gets the unencrypted key.

SECRETS=/etc/kafka/secrets

# Prints the value of KAFKA_CFG_NAME, or else of KAFKA_NAME.
kafka_value() {
  local bitnami=KAFKA_CFG_$1 apache=KAFKA_$1
  printf '%s' "${!bitnami:-${!apache-}}"
}

# `extract FILE PASSWORD FLAG...` prints the blocks of PEM that the flags of OpenSSL select.
extract() {
  local text
  # Older releases of Java encrypt certificates with RC2, which needs -legacy.
  if ! text=$(PASSWORD=$2 openssl pkcs12 -legacy -in "$1" -passin env:PASSWORD "${@:3}"); then
    echo "error: $1 cannot be read as a store in PKCS #12; is its password right?" >&2
    exit 64
  fi
  sed -n '/^-----BEGIN /,/^-----END /p' <<<"$text"
}

# `is_refused FILE FLAG...` succeeds if a broker with these flags would not accept the store.
is_refused() {
  local file=$1 flags=() said code=0
  # A check lacks the flags that do not concern settings.
  while shift && (($#)); do
    case $1 in
      --apply*=* | --brokers=* | --ready-line=* | --rejoin-marker=* | --ephemeral | --stop-with-stdin) ;;
      --apply* | --brokers | --ready-line | --rejoin-marker) shift ;;
      *) flags+=("$1") ;;
    esac
  done
  said=$(ailurus config check "${flags[@]}" 2>&1) || code=$?
  ((code != 0)) && [[ $code != 64 || $said == *"$file"* || $said == *store.type* || $said == *' needs '* ]]
}

# `hides_issuers TEXT` succeeds if the listing of a truststore has a CA that Java would not trust.
hides_issuers() {
  [[ $1 == *'PRIVATE KEY-----'* ]] && awk '
    /^Bag Attributes/ { trusted = 0 }
    /^ +(localKeyID|2\.16\.840\.1\.113894\.746875\.1\.1|Trusted key usage)/ { trusted = 1 }
    /^-----BEGIN/ { block = "" }
    { block = block $0 }
    /^-----END CERTIFICATE/ { seen[block] += trusted }
    END { for (each in seen) if (!seen[each]) exit 0; exit 1 }' <<<"$1"
}

# `needs_conversion STORE FILE PASSWORD FLAG...` succeeds if OpenSSL reads more than the broker.
needs_conversion() {
  local text
  text=$(PASSWORD=$3 openssl pkcs12 -legacy -in "$2" -passin env:PASSWORD -noenc 2>/dev/null) || return 1
  if [[ $1 == TRUSTSTORE ]] && hides_issuers "$text"; then return 0; fi
  is_refused "$2" "${@:4}"
}

# Converts the store KEYSTORE or TRUSTSTORE. The broker explains all other formats and missing files.
convert_store() {
  local prefix=SSL_$1 file name password credentials key own others
  file=$(kafka_value "${prefix}_LOCATION") name=$(kafka_value "${prefix}_FILENAME")
  file=${file:-${name:+$SECRETS/$name}}
  # The type does not tell the format: keytool writes PKCS #12 also to files that are named *.jks.
  # Such a store begins with a long sequence of DER.
  [[ -f $file && -r $file && $(od -A n -t x1 -N 2 "$file") == ' 30 8'? ]] || return 0
  password=$(kafka_value "${prefix}_PASSWORD") credentials=$(kafka_value "${prefix}_CREDENTIALS")
  if [[ -z $password && -n $credentials ]]; then password=$(<"$SECRETS/$credentials"); fi
  # The broker would refuse a listener that has its own file and inherits the converted text.
  [[ "${!KAFKA_LISTENER_NAME_*} ${!KAFKA_CFG_LISTENER_NAME_*}" != *"${prefix}_LOCATION"* ]] || return 0
  needs_conversion "$1" "$file" "$password" "${@:2}" || return 0

  unset KAFKA_{,CFG_}"$prefix"_{LOCATION,FILENAME,TYPE}
  if [[ $1 == KEYSTORE ]]; then
    key=$(extract "$file" "$password" -nocerts -noenc)
    # The broker's own certificate must be the first, wherever the store has it.
    own=$(extract "$file" "$password" -nokeys -clcerts)
    others=$(extract "$file" "$password" -nokeys -cacerts)
    if [[ -z $key ]]; then
      echo "error: the keystore $file has no private key" >&2
      exit 64
    fi
    export KAFKA_SSL_KEYSTORE_KEY=$key KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN=$own$'\n'$others
  else
    others=$(extract "$file" "$password" -nokeys)
    if [[ -z $others ]]; then
      echo "error: the truststore $file has no certificate" >&2
      exit 64
    fi
    export KAFKA_SSL_TRUSTSTORE_CERTIFICATES=$others
  fi
  echo "$file is a store in PKCS #12. It was converted to PEM, and is not reloaded when it changes." >&2
}

# A store that AILURUS_* names wins, so the store of Kafka's variables is then not needed.
if [[ ${AILURUS_KAFKA_ENVIRONMENT-} != ignore ]]; then
  if [[ -z ${!AILURUS_SSL_KEYSTORE_*} ]]; then convert_store KEYSTORE "$@"; fi
  if [[ -z ${!AILURUS_SSL_TRUSTSTORE_*} ]]; then convert_store TRUSTSTORE "$@"; fi
fi
