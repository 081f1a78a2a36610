// The serializers of confluent-kafka-go or franz-go, as its argument says. ../../serializers.py describes its input and output.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

type request struct {
	URLs                           []string
	User, Password, Authority      string
	Format, Topic, Schema, Message string
	Imported                       struct{ Name, Schema string }
	Descriptors, Data              []byte
	Value                          json.RawMessage
}

type serializer struct {
	write func(request) []byte
	read  func(request) any
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func parseObject(text []byte) (object map[string]any) {
	check(json.Unmarshal(text, &object))
	return object
}

func messageAsJSON(message proto.Message) json.RawMessage {
	return must(protojson.Marshal(message))
}

func (s serializer) serve(r request) (response map[string]any) {
	defer func() {
		if err := recover(); err != nil {
			response = map[string]any{"error": fmt.Sprint(err)}
		}
	}()
	if r.Data != nil {
		return map[string]any{"value": s.read(r)}
	}
	return map[string]any{"data": s.write(r)}
}

func main() {
	s := map[string]serializer{"confluent": {confluentWrite, confluentRead}, "franz": {franzWrite, franzRead}}[os.Args[1]]
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		check(input.Decode(&r))
		check(json.NewEncoder(os.Stdout).Encode(s.serve(r)))
	}
}
