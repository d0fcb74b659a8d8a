// Write and read one record with franz-go over TLS, as a user. Prints the value that was read.
//
// Arguments: address, file with the certificate authority, mechanism, user, password or token, topic.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	address, authority, mechanism, user, secret, topic := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	logins := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: user, Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
	}
	certificate, err := os.ReadFile(authority)
	must(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(address), kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}), kgo.SASL(logins[mechanism]),
		kgo.ConsumeTopics(topic), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(topic),
	)
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	must(client.ProduceSync(ctx, kgo.StringRecord("secret")).FirstErr())
	fetches := client.PollFetches(ctx)
	must(fetches.Err())
	fmt.Println(string(fetches.Records()[0].Value))
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
