package main

import (
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

// The password is a keytab, or a file with tickets.
func withKeytab(user, path string) sarama.GSSAPIConfig {
	k := sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: path, CCachePath: path, ServiceName: "kafka",
		KerberosConfigPath: os.Getenv("KRB5_CONFIG"), Username: user, Realm: os.Getenv("REALM")}
	if !strings.HasSuffix(path, ".keytab") {
		k.AuthType = sarama.KRB5_CCACHE_AUTH
	}
	return k
}

// franz-go leaves the client of the KDC to its user; sarama's does for both.
func withKerberos(user, path string) (sasl.Mechanism, error) {
	k := withKeytab(user, path)
	c, err := sarama.NewKerberosClient(&k)
	if err != nil {
		return nil, err
	}
	return kerberos.Auth{Client: &c.(*sarama.KerberosGoKrb5Client).Client, Service: k.ServiceName}.AsMechanism(), nil
}
