// Loads schemas with the libraries under Confluent's JavaScript client and under kafkajs. The argument is a file with
// {descriptors, texts}. Prints each descriptor as Confluent's client would send it.
const { createFileRegistry, fromBinary, toBinary } = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema } = require("@bufbuild/protobuf/wkt");
const { descriptors, texts } = require(process.argv[2]);

const load = (name) => Object.assign(fromBinary(FileDescriptorProtoSchema, Buffer.from(descriptors[name], "base64")), { name });
const send = (name) => toBinary(FileDescriptorProtoSchema, createFileRegistry(load(name), load).getFile(name).proto);

// protobuf.js knows only a part of the language. It must read the printed text of each original that it reads.
const { parse } = require("protobufjs");
const readable = texts.filter(([original]) => {
  try {
    return parse(original);
  } catch {
    return false;
  }
});
require("assert").ok(readable.length >= 45, `only ${readable.length} originals are readable`);
readable.forEach(([, printed]) => parse(printed));
console.log(JSON.stringify(Object.fromEntries(Object.keys(descriptors).map((name) => [name, Buffer.from(send(name)).toString("base64")]))));
