#!/usr/bin/env bash
# Creates the keys and certificates of the TLS tests in this directory, with the tools that operators use.
# All passwords are "secret". Certificates are valid for 100 years, except the expired one.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
rm -f ./*.{pem,p12,jks}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cat >"$work/ca.cnf" <<CONFIG
[ca]
default_ca = test
[test]
database = $work/index
new_certs_dir = $work
serial = $work/serial
default_md = sha256
policy = any
unique_subject = no
[any]
commonName = supplied
organizationName = optional
organizationalUnitName = optional
[authority]
basicConstraints = critical,CA:TRUE
# Python rejects a CA without this extension.
keyUsage = keyCertSign,digitalSignature
subjectKeyIdentifier = hash
[server]
subjectAltName = DNS:localhost,IP:127.0.0.1
[server-only]
subjectAltName = DNS:localhost,IP:127.0.0.1
extendedKeyUsage = serverAuth
[client]
basicConstraints = CA:FALSE
CONFIG
touch "$work/index"
echo 01 >"$work/serial"

# NAME SUBJECT END [ca option…]: a key and a certificate, as NAME.pem. Valid from 2020 to END.
certificate() {
  local name=$1 subject=$2 end=$3
  shift 3
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/$name.key"
  openssl req -new -key "$work/$name.key" -subj "$subject" -out "$work/$name.csr"
  openssl ca -batch -notext -config "$work/ca.cnf" -in "$work/$name.csr" -out "$work/$name.crt" \
    -startdate 20200101000000Z -enddate "$end" "$@" 2>/dev/null
  cat "$work/$name.key" "$work/$name.crt" >"$name.pem"
}

authority() { certificate "$1" "$2" $later -selfsign -keyfile "$work/$1.key" -extensions authority; }
signed() { certificate "$@" -cert "$work/ca.crt" -keyfile "$work/ca.key"; }

later=21200101000000Z
authority ca "/CN=Test CA"
authority other-ca "/CN=Other CA"
authority self-signed "/CN=self-signed"
signed server "/CN=localhost" $later -extensions server
signed server-v1 "/CN=localhost" $later
signed alice "/O=Example/OU=Clients/CN=alice" $later -extensions client
signed client-v1 "/CN=old" $later
signed expired "/CN=expired" 20210101000000Z -extensions client
cp "$work/ca.crt" ca.pem
cp "$work/other-ca.crt" other-ca.pem

# What public authorities issue.
authority public-ca "/CN=Public CA"
certificate server-only "/CN=localhost" $later -extensions server-only -cert "$work/public-ca.crt" -keyfile "$work/public-ca.key"
cp "$work/public-ca.crt" public-ca.pem

# The formats of key stores.
openssl pkcs8 -topk8 -in "$work/server.key" -passout pass:secret -out "$work/encrypted.key"
cat "$work/encrypted.key" "$work/server.crt" >server-encrypted.pem
p12=(openssl pkcs12 -export -inkey "$work/server.key" -in "$work/server.crt" -name server -passout pass:secret)
"${p12[@]}" -out server-openssl.p12
"${p12[@]}" -legacy -out server-legacy.p12
keytool -importkeystore -noprompt -srckeystore server-openssl.p12 -srcstorepass secret -destkeystore server-keytool.p12 \
  -deststoretype pkcs12 -deststorepass secret 2>/dev/null
keytool -importkeystore -noprompt -srckeystore server-openssl.p12 -srcstorepass secret -destkeystore server.jks \
  -deststoretype jks -deststorepass secret 2>/dev/null
for type in jks pkcs12; do
  keytool -importcert -noprompt -alias ca -file ca.pem -keystore "trust.${type/pkcs/p}" -storetype $type -storepass secret 2>/dev/null
done
ls -l
