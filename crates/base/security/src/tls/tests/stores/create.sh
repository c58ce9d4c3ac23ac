#!/usr/bin/env bash
# Creates the certificates and stores of the tests in this directory, with OpenSSL 3 and keytool.
# All passwords are "secret". Certificates are valid from 2020 to 2120.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
out=$PWD
rm -f ./*.{pem,p12,jceks,der}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >ca.cnf <<CONFIG
[ca]
default_ca = test
[test]
database = index
new_certs_dir = .
serial = serial
default_md = sha256
policy = any
unique_subject = no
[any]
commonName = supplied
[authority]
basicConstraints = critical,CA:TRUE
[only_signs_certificates]
basicConstraints = critical,CA:TRUE
keyUsage = keyCertSign
[constrained]
basicConstraints = critical,CA:TRUE
nameConstraints = critical,permitted;DNS:example.org
[plain]
basicConstraints = CA:FALSE
[other_name]
subjectAltName = DNS:other
[address]
subjectAltName = IP:127.0.0.1
[client]
extendedKeyUsage = clientAuth
CONFIG
touch index
echo 01 >serial

# NAME KEY COMMON_NAME ISSUER [ca option…]: NAME.pem with a key, its certificate and those of its issuers, except "ca".
# Without -extensions, the certificate has version 1 up to OpenSSL 3.1.
certificate() {
  local name=$1 key=$2 common_name=$3 issuer=$4
  shift 4
  case $key in
    rsa*) openssl genrsa -traditional -out "$name.key" "${key#rsa}" ;;
    ed*) openssl genpkey -algorithm "$key" -out "$name.key" ;;
    *) openssl ecparam -genkey -name "$key" -out "$name.key" ;;
  esac
  openssl req -new -key "$name.key" -subj "/CN=$common_name" -out "$name.csr"
  local signer=(-cert "$issuer.crt")
  [[ $issuer != "$name" ]] || signer=(-selfsign)
  openssl ca -batch -notext -config ca.cnf -in "$name.csr" -out "$name.crt" -keyfile "$issuer.key" "${signer[@]}" \
    -startdate 20200101000000Z -enddate 21200101000000Z "$@" 2>/dev/null
  cp "$name.crt" "$name.chain"
  [[ $issuer == "$name" || $issuer == ca ]] || cat "$issuer.chain" >>"$name.chain"
  cat "$name.key" "$name.chain" >"$out/$name.pem"
}

ec=prime256v1
certificate ca $ec "Test CA" ca -extensions authority
certificate v1 $ec localhost ca
certificate rsa rsa2048 localhost ca -md sha512
certificate p521 secp521r1 localhost ca
certificate ed25519 ed25519 localhost ca
certificate marked-as-ca $ec localhost ca -extensions authority
certificate address $ec localhost ca -extensions address
certificate other-name $ec localhost ca -extensions other_name
certificate client $ec localhost ca -extensions client
certificate intermediate $ec Intermediate ca -extensions only_signs_certificates
certificate below-intermediate $ec localhost intermediate
certificate constrained $ec Constrained ca -extensions constrained
certificate below-constrained $ec localhost constrained
rm "$out/constrained.pem"
certificate below-v1 $ec admin v1
certificate self-signed $ec localhost self-signed -extensions authority
certificate pinned $ec Pinned pinned -extensions plain -md sha1
openssl ca -batch -notext -config ca.cnf -in pinned.csr -keyfile pinned.key -selfsign -extensions plain \
  -startdate 20210101000000Z -enddate 21200101000000Z 2>/dev/null | cat pinned.key - >"$out/renewed.pem"
certificate same-name $ec Pinned same-name -extensions plain
certificate below-pinned $ec admin pinned
certificate v1-ca $ec "Old CA" v1-ca -md sha1
certificate below-v1-ca $ec localhost v1-ca
certificate sha1 $ec localhost ca -md sha1
certificate rsa1024 rsa1024 localhost ca
certificate secp256k1 secp256k1 localhost ca

# Other forms of the key and chain in below-intermediate.pem, and of ca.pem.
key=below-intermediate.key
openssl pkcs8 -topk8 -in $key -passout pass:secret -v1 PBE-SHA1-3DES | cat - below-intermediate.chain >"$out/pbes1.pem"
openssl pkcs8 -topk8 -in $key -passout pass:secret -v2 des3 | cat - below-intermediate.chain >"$out/des3.pem"
openssl pkcs12 -export -inkey $key -in below-intermediate.chain -passout pass:secret -out "$out/chain.p12"
openssl pkcs12 -export -nokeys -in ca.crt -passout pass:secret -out "$out/ca.p12"
openssl x509 -in ca.crt -outform der -out "$out/ca.der"
openssl x509 -in ca.crt -addtrust serverAuth -out "$out/ca-trusted.pem"
keytool -importcert -noprompt -file ca.crt -keystore "$out/ca.jceks" -storetype jceks -storepass secret 2>/dev/null
