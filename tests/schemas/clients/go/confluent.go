package main

import (
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

func confluentClient(r request) schemaregistry.Client {
	config := schemaregistry.NewConfigWithBasicAuthentication(strings.Join(r.URLs, ","), r.User, r.Password)
	config.SslCaLocation, config.RetriesWaitMs, config.RequestTimeoutMs = r.Authority, 10, 120000
	return must(schemaregistry.NewClient(config))
}

// It stands for the type that protoc would generate.
func compiledMessage(r request) proto.Message {
	var files descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(r.Descriptors, &files))
	types := dynamicpb.NewTypes(must(protodesc.NewFiles(&files)))
	return must(types.FindMessageByName(protoreflect.FullName(r.Message))).New().Interface()
}

// The serializers of Avro and JSON derive no references from a Go type, so applications register such schemas themselves.
func confluentRegister(client schemaregistry.Client, r request) int {
	name, imported := r.Imported.Name, schemaregistry.SchemaInfo{Schema: r.Imported.Schema, SchemaType: r.Format}
	must(client.Register(name, imported, false))
	references := []schemaregistry.Reference{{Name: name, Subject: name, Version: must(client.GetVersion(name, imported, false))}}
	schema := schemaregistry.SchemaInfo{Schema: r.Schema, SchemaType: r.Format, References: references}
	return must(client.Register(r.Topic+"-value", schema, false))
}

func confluentWrite(r request) []byte {
	client, value := confluentClient(r), parseObject(r.Value)
	defer client.Close()
	switch r.Format {
	case "AVRO":
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseSchemaID = false, confluentRegister(client, r)
		return must(must(avrov2.NewSerializer(client, serde.ValueSerde, config)).Serialize(r.Topic, &value))
	case "JSON":
		config := jsonschema.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseSchemaID, config.EnableValidation = false, confluentRegister(client, r), true
		return must(must(jsonschema.NewSerializer(client, serde.ValueSerde, config)).Serialize(r.Topic, &value))
	}
	message := compiledMessage(r)
	check(protojson.Unmarshal(r.Value, message))
	return must(must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig())).Serialize(r.Topic, message))
}

func confluentRead(r request) any {
	client, value := confluentClient(r), map[string]any{}
	defer client.Close()
	switch r.Format {
	case "AVRO":
		config := avrov2.NewDeserializerConfig()
		check(must(avrov2.NewDeserializer(client, serde.ValueSerde, config)).DeserializeInto(r.Topic, r.Data, &value))
		return value
	case "JSON":
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		check(must(jsonschema.NewDeserializer(client, serde.ValueSerde, config)).DeserializeInto(r.Topic, r.Data, &value))
		return value
	}
	reader := must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig()))
	check(reader.ProtoRegistry.RegisterMessage(compiledMessage(r).ProtoReflect().Type()))
	return messageAsJSON(must(reader.Deserialize(r.Topic, r.Data)).(proto.Message))
}
