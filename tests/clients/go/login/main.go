// Logs in for login.py: login franz|sarama CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD...
// Prints ok, refused or an error for each.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func secure(ca string) *tls.Config {
	text, err := os.ReadFile(ca)
	if err != nil {
		panic(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: pool}
}

func franz(ca string, c []string) error {
	options := []kgo.Opt{kgo.SeedBrokers(c[0]), kgo.RequestRetries(0)}
	if strings.HasSuffix(c[1], "SSL") {
		options = append(options, kgo.DialTLSConfig(secure(ca)))
	}
	if strings.HasPrefix(c[1], "SASL") {
		var m sasl.Mechanism = plain.Auth{User: c[3], Pass: c[4]}.AsMechanism()
		if c[2] == "SCRAM-SHA-256" {
			m = scram.Auth{User: c[3], Pass: c[4]}.AsSha256Mechanism()
		} else if c[2] == "SCRAM-SHA-512" {
			m = scram.Auth{User: c[3], Pass: c[4]}.AsSha512Mechanism()
		}
		if c[2] == "OAUTHBEARER" {
			m = oauth.Auth{Token: c[4]}.AsMechanism()
		}
		if c[2] == "GSSAPI" {
			var err error
			if m, err = withKerberos(c[3], c[4]); err != nil {
				return err
			}
		}
		options = append(options, kgo.SASL(m))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return client.Ping(ctx)
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

func withSarama(ca string, c []string) error {
	k := sarama.NewConfig()
	k.Version = sarama.V2_6_0_0
	k.Metadata.Retry.Max = 0
	k.Net.TLS.Enable = strings.HasSuffix(c[1], "SSL")
	k.Net.TLS.Config = secure(ca)
	if strings.HasPrefix(c[1], "SASL") {
		k.Net.SASL.Enable = true
		k.Net.SASL.Mechanism = sarama.SASLMechanism(c[2])
		k.Net.SASL.User, k.Net.SASL.Password = c[3], c[4]
		if c[2] == "OAUTHBEARER" {
			k.Net.SASL.TokenProvider = token(c[4])
		} else if c[2] == "GSSAPI" {
			k.Net.SASL.GSSAPI = withKeytab(c[3], c[4])
		} else if c[2] != "PLAIN" {
			k.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{mechanism: c[2]} }
		}
	}
	client, err := sarama.NewClient([]string{c[0]}, k)
	if err == nil {
		client.Close()
	}
	return err
}

func main() {
	attempt := franz
	if os.Args[1] == "sarama" {
		attempt = withSarama
	}
	for _, arg := range os.Args[3:] {
		err := attempt(os.Args[2], strings.Split(arg, ","))
		var unknown x509.UnknownAuthorityError
		switch {
		case err == nil:
			fmt.Println("ok")
		case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, sarama.ErrSASLAuthenticationFailed),
			errors.As(err, &unknown), strings.Contains(err.Error(), "[Root cause: "),
			strings.Contains(err.Error(), "SASL Authentication failed"), strings.Contains(err.Error(), "certificate"):
			fmt.Println("refused")
		default:
			fmt.Println(strings.ReplaceAll(err.Error(), "\n", " "))
		}
	}
}
