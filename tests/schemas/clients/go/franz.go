// franz-go has the registry's client and the framing, and leaves the formats to other libraries. Those get only texts from the registry.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

var (
	ctx     = context.Background()
	framing sr.ConfluentHeader
)

func franzClient(r request) *sr.Client {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(must(os.ReadFile(r.Authority)))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}
	return must(sr.NewClient(sr.URLs(r.URLs...), sr.BasicAuth(r.User, r.Password), sr.HTTPClient(&http.Client{Transport: transport})))
}

type fetchedSchema struct {
	format                         sr.SchemaType
	text, importName, importedText string
}

func fetchSchema(client *sr.Client, id int) fetchedSchema {
	schema := must(client.SchemaByID(ctx, id))
	reference := schema.References[0]
	imported := must(client.SchemaByVersion(ctx, reference.Subject, reference.Version))
	return fetchedSchema{schema.Type, schema.Schema, reference.Name, imported.Schema.Schema}
}

func (s fetchedSchema) parseAvro() avro.Schema {
	var types avro.SchemaCache
	must(avro.ParseWithCache(s.importedText, "", &types))
	return must(avro.ParseWithCache(s.text, "", &types))
}

func (s fetchedSchema) parseMessages() protoreflect.MessageDescriptors {
	files := protocompile.SourceAccessorFromMap(map[string]string{"main.proto": s.text, s.importName: s.importedText})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: files})}
	return must(compiler.Compile(ctx, "main.proto"))[0].Messages()
}

func (s fetchedSchema) validateJSON(text []byte) []byte {
	compiler := jsonschema.NewCompiler()
	check(compiler.AddResource(s.importName, parseObject([]byte(s.importedText))))
	check(compiler.AddResource("main.json", parseObject([]byte(s.text))))
	check(must(compiler.Compile("main.json")).Validate(parseObject(text)))
	return text
}

func franzWrite(r request) []byte {
	var format sr.SchemaType
	check(format.UnmarshalText([]byte(r.Format)))
	client := franzClient(r)
	imported := must(client.CreateSchema(ctx, r.Imported.Name, sr.Schema{Schema: r.Imported.Schema, Type: format}))
	references := []sr.SchemaReference{{Name: r.Imported.Name, Subject: imported.Subject, Version: imported.Version}}
	id := must(client.CreateSchema(ctx, r.Topic+"-value", sr.Schema{Schema: r.Schema, Type: format, References: references})).ID
	frame := func(payload []byte, indexes ...int) []byte {
		return append(must(framing.AppendEncode(nil, id, indexes)), payload...)
	}
	schema := fetchSchema(client, id)
	switch format {
	case sr.TypeAvro:
		return frame(must(avro.Marshal(schema.parseAvro(), parseObject(r.Value))))
	case sr.TypeJSON:
		return frame(schema.validateJSON(r.Value))
	}
	message := dynamicpb.NewMessage(schema.parseMessages().ByName(protoreflect.FullName(r.Message).Name()))
	check(protojson.Unmarshal(r.Value, message))
	return frame(must(proto.Marshal(message)), message.Descriptor().Index())
}

func franzRead(r request) (value any) {
	id, payload, err := framing.DecodeID(r.Data)
	check(err)
	schema := fetchSchema(franzClient(r), id)
	switch schema.format {
	case sr.TypeAvro:
		check(avro.Unmarshal(schema.parseAvro(), payload, &value))
		return value
	case sr.TypeJSON:
		return parseObject(schema.validateJSON(payload))
	}
	indexes, payload, err := framing.DecodeIndex(payload, 1)
	check(err)
	message := dynamicpb.NewMessage(schema.parseMessages().Get(indexes[0]))
	check(proto.Unmarshal(payload, message))
	return messageAsJSON(message)
}
