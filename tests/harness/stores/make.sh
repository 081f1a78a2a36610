#!/bin/bash
# Makes the key stores and trust stores of this directory with Java's keytool. They are in git, so that tests need no Java. They are valid
# for 100 years. Every store has the password store-secret, unless its line says otherwise.
#
#   server.jks       CN=server for localhost, as Kafka's manual makes it: the key, whose password is key-secret, and the authority
#   server.p12       the same entries in PKCS#12, where a key has the password of its store
#   legacy.p12       the same as Java 8 wrote it, with RC2 and 3DES
#   umlaut.jks       the same, and both passwords are pässword
#   several.jks/p12  the keys of CN=authority, CN=old, which has expired, and CN=server
#   trust.jks/p12    the certificates of CN=authority and CN=old
#   open.p12         the same without any password, like the cacerts of Java 18
set -eu
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12
export LC_ALL=C.UTF-8

keytool() { command keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }
in_jks() { keytool -storetype JKS -storepass store-secret -keystore "$@"; }
copy() { keytool -importkeystore -srcstorepass store-secret -deststorepass "${password-store-secret}" -srckeystore "$1" -destkeystore "${@:2}"; }
century=(-startdate 2020/01/01 -validity 36500)

in_jks several.jks -genkeypair -alias authority -dname CN=authority -keyalg EC -keypass store-secret -ext bc:c -startdate 2020/01/01 -validity 40000
in_jks several.jks -genkeypair -alias old -dname CN=old -keyalg EC -keypass store-secret -startdate 2020/01/01 -validity 1
for name in authority old; do
    in_jks several.jks -exportcert -alias $name | in_jks trust.jks -importcert -alias $name
done

in_jks server.jks -genkeypair -alias server -dname CN=server -keyalg RSA -keysize 2048 -keypass key-secret
in_jks several.jks -exportcert -alias authority | in_jks server.jks -importcert -alias CARoot
reply=$(in_jks server.jks -certreq -alias server -keypass key-secret |
    in_jks several.jks -gencert -rfc -alias authority -ext san=dns:localhost,ip:127.0.0.1 "${century[@]}")
in_jks server.jks -importcert -alias server -keypass key-secret <<<"$reply"

copy server.jks server.p12 -deststoretype PKCS12 -srcalias server -srckeypass key-secret -destkeypass store-secret
copy server.p12 several.jks -deststoretype JKS
copy server.jks server.p12 -srcalias CARoot
copy server.p12 legacy.p12 -deststoretype PKCS12 -J-Dkeystore.pkcs12.legacy
password=pässword copy server.p12 umlaut.jks -deststoretype JKS -srcalias server -destkeypass pässword
copy several.jks several.p12 -deststoretype PKCS12
copy trust.jks trust.p12 -deststoretype PKCS12
copy trust.jks open.p12 -deststoretype PKCS12 -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE -J-Dkeystore.pkcs12.macAlgorithm=NONE
