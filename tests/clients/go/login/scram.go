package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Sarama leaves SCRAM to its user; franz-go's does for both.
type scramClient struct {
	mechanism string
	first     []byte
	session   sasl.Session
	done      bool
}

func (c *scramClient) Begin(user, password, _ string) (err error) {
	auth := scram.Auth{User: user, Pass: password}
	m := auth.AsSha256Mechanism()
	if c.mechanism == "SCRAM-SHA-512" {
		m = auth.AsSha512Mechanism()
	}
	c.session, c.first, err = m.Authenticate(context.Background(), "")
	return err
}

func (c *scramClient) Step(challenge string) (string, error) {
	if c.first != nil {
		first := string(c.first)
		c.first = nil
		return first, nil
	}
	if c.session == nil {
		return "", errors.New("no session")
	}
	done, out, err := c.session.Challenge([]byte(challenge))
	c.done = done
	return string(out), err
}

func (c *scramClient) Done() bool { return c.done }
