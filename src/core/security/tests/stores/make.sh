#!/bin/sh
# Makes the key stores of this folder with Java's keytool and OpenSSL. Their keys are for tests only.
set -eu
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12
kt() { keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }
new_key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30000"
openssl req -x509 $new_key -subj "/CN=Test CA" -keyout ca.key -out ca.der -outform DER
openssl req -x509 $new_key -CA ca.der -CAkey ca.key -keyout plain.key -out leaf.crt -utf8 -multivalue-rdn \
  -subj '/C=DE/DC=example/O=Müller, Söhne \+ Co/OU=a=b+UID=u1/emailAddress=a@b.c/CN= #one'
openssl x509 -in ca.der -out ca.crt
openssl pkcs8 -topk8 -in plain.key -v1 PBE-MD5-DES -provider legacy -provider default -passout pass:key-secret -out des.key
openssl ec -in plain.key -aes128 -passout pass:key-secret -out traditional.key
openssl pkcs12 -export -legacy -in leaf.crt -inkey plain.key -certfile ca.crt -name one -passout pass:store-secret -out rc2.p12
kt -importkeystore -srckeystore rc2.p12 -srcstorepass store-secret -srcalias one -destkeystore keys.jks -deststoretype JKS \
  -deststorepass store-secret -destkeypass key-secret
kt -importkeystore -srckeystore rc2.p12 -srcstorepass store-secret -destkeystore keys.p12 -deststorepass store-secret
kt -importcert -file ca.der -keystore trust.jks -storetype JKS -storepass 'geheim-ä€'
kt -importcert -file ca.der -keystore trust.p12 -storetype PKCS12 -storepass store-secret
rm ca.key ca.crt plain.key
