/* Encodes and decodes all messages of Kafka's protocol. For each message, gen.py generates a C struct and a
 * table that describes the struct's fields. The functions here work from those tables.
 *
 * Null is represented by a slice with p == NULL, by an array with n == -1, and by a NULL pointer for a
 * nullable struct.
 *
 * Initialize an outgoing message with proto_defaults(), and its arrays of structs with PROTO_ARRAY_NEW().
 * Each field that you don't set then has Kafka's default, so the message can also be encoded in versions that
 * lack the field.
 *
 * Memory: decoding doesn't copy. Strings, bytes and records point into the input. Arrays, and strings whose
 *         invalid UTF-8 was replaced, are allocated from the arena. Encoding uses the message only during the
 *         call.
 * Always: no input makes the decoder read outside of the input, allocate more than the arena allows, or
 *         recurse deeper than the schema. Every decoded message can be encoded again. Unknown tagged fields
 *         are dropped. */
#pragma once
#include "base/err.h"
#include "base/mem.h"
#include "proto/uuid.h"

enum proto_kind {
    PROTO_BOOL,
    PROTO_INT8,
    PROTO_INT16,
    PROTO_UINT16,
    PROTO_INT32,
    PROTO_UINT32,
    PROTO_INT64,
    PROTO_FLOAT64,
    PROTO_UUID,
    PROTO_STRING,
    PROTO_BYTES,
    PROTO_RECORDS,
    PROTO_STRUCT,
};

enum proto_flag {
    PROTO_ARRAY = 1,   /* the field is an array: struct { T *v; int32_t n; } */
    PROTO_POINTER = 2, /* the field is a pointer to a struct that may be null */
    /* When a version lacks the field, the encoder may omit the field even if it doesn't have its default
     * value. */
    PROTO_IGNORABLE = 4,
    PROTO_NEVER_COMPACT = 8,  /* the field isn't encoded in the compact form, even in flexible versions */
    PROTO_NULL_DEFAULT = 16,  /* the field's default is null, instead of empty */
    PROTO_ERROR_CODE = 32,    /* the field is a Kafka error code */
    PROTO_ERROR_MESSAGE = 64, /* the field is the message for the error code at `code_offset` */
};

/* An inclusive range of a message's versions. The range is empty if first > last. */
struct proto_range {
    int16_t first, last;
};

static inline bool proto_in(struct proto_range r, int version)
{
    return version >= r.first && version <= r.last;
}

struct proto_field {
    const char *name;             /* the field's name, as in Kafka's JSON schemas */
    const struct proto_type *sub; /* the struct's type, if the field is a struct or an array of structs */
    int64_t number;               /* the default value of an integer or bool */
    uint16_t offset, size;        /* the field's position and size in the C struct */
    uint8_t kind;                 /* enum proto_kind; for an array, the element kind */
    uint8_t flags;                /* enum proto_flag */
    uint16_t tag;
    /* For a field with PROTO_ERROR_MESSAGE, the position of the related error code in the C struct. */
    uint16_t code_offset;
    struct proto_range versions, nullable, tagged;
};

/* Describes the fields and versions of a message, or of a struct inside a message. */
struct proto_type {
    const char *name;
    const struct proto_field *fields;
    const void *defaults; /* a C struct whose fields have their defaults */
    uint32_t size;        /* the size of the C struct */
    uint16_t n_fields;
    uint16_t wire_min; /* the smallest encoded size in any version, in bytes */
    uint16_t n_tags;
    struct proto_range versions, flexible;
};

enum { PROTO_ON_BROKER = 1, PROTO_ON_CONTROLLER = 2 };

/* Describes one API of the protocol. The table proto_apis has one such row for each API. The dispatch of
 * requests, ApiVersions, the client and the fuzzers all read that table. */
struct proto_api {
    int16_t key, version_min, version_max;
    int16_t stable_max;    /* the highest stable version; higher versions are unstable */
    int16_t flexible_from; /* The first flexible version (KIP-482), or INT16_MAX if no version is flexible. */
    uint8_t listeners;
    const char *name;
    const struct proto_type *request, *response;
};

/* Describes a kind of record that a coordinator stores in the internal topic `topic`. The key of such a
 * record begins with the number `type`. */
struct proto_record {
    const char *topic, *name;
    int16_t type;
    const struct proto_type *key, *value;
};

/* Describes a kind of record in the metadata log (proto/records, metadata/record.h). */
struct proto_metadata {
    int16_t key;
    const struct proto_type *type;
};

extern const struct proto_api proto_apis[]; /* all APIs, sorted by API key */
extern const int proto_apis_n;
extern const struct proto_record proto_records[]; /* sorted by topic and type */
extern const int proto_records_n;
extern const struct proto_metadata proto_metadata[]; /* sorted by key */
extern const int proto_metadata_n;
extern const struct proto_type *const proto_types[]; /* the types of all messages */
extern const int proto_types_n;

/* Returns the API with this key, or NULL if there is no such API. */
const struct proto_api *proto_api(int16_t key);
/* Returns the message type with this name, such as "FetchRequest", or NULL if there is no such type. */
const struct proto_type *proto_type_find(struct slice name);
const struct proto_record *proto_record_find(struct slice topic, int16_t type);

/* ---- Values ---- */

/* Overwrites all fields of *msg with their defaults. */
void proto_defaults(const struct proto_type *t, void *msg);
/* Allocates n structs with default values. Returns NULL if the arena's limit is reached. */
void *proto_new(const struct proto_type *t, struct arena *a, int32_t n);
/* Returns true if two messages of the type `t` are equal in all fields, including nested fields. Null doesn't
 * equal empty. */
bool proto_equal(const struct proto_type *t, const void *a, const void *b);

/* Allocates `count` elements with default values for an array field of a message. Pass the field itself as
 * `array`, and not a pointer to it: PROTO_ARRAY_NEW(a, FetchResponse_PartitionData, topic->partitions, 3).
 * Use this only with an arena that has no limit. */
#define PROTO_ARRAY_NEW(arena, type, array, count)                                                           \
    ((array).n = (count), (array).v = proto_new(&type##_type, arena, (array).n))

/* ---- Encoding and decoding ---- */

/* Decodes a message that must fill all of `in`. After any error, *msg is undefined. Errors:
 *   E_UNSUPPORTED_VERSION  the type has no such version
 *   E_TRUNCATED            `in` ends too early, or a length or count exceeds the remaining bytes
 *   E_MALFORMED            bytes are left over, a field is null that mustn't be, or a varint is invalid
 *   E_NOMEM                the arena's limit is reached */
enum err proto_decode(const struct proto_type *t, int version, struct slice in, struct arena *a, void *msg);
/* Like proto_decode(), but allows trailing bytes, and sets *used to the message's size. */
enum err proto_decode_prefix(const struct proto_type *t, int version, struct slice in, struct arena *a,
                             void *msg, size_t *used);
/* Replaces invalid UTF-8 in *s as Kafka does, in a copy that is allocated from the arena. Without this, weir
 * could store two names that Kafka reads as the same name, or a name that is too long for Kafka. Returns
 * E_MALFORMED if the result has more than 32767 bytes, and E_NOMEM if the arena's limit is reached. */
enum err proto_repair_string(struct arena *a, struct slice *s);
/* Decodes a message like proto_decode_prefix(), but with the limits for data that a client has sent. The
 * message may have at most `elements` elements, such as array entries and tagged fields (see
 * proto_request.elements_max). Unless `a` is NULL, invalid UTF-8 is replaced in all strings. */
enum err proto_decode_from_client(const struct proto_type *t, int version, struct slice in, struct arena *a,
                                  int64_t elements, void *msg, size_t *used);

/* The encoder's position in a message: the struct that is being encoded, and the chain of the structs that
 * contain it. */
struct proto_place {
    const struct proto_type *type;
    const void *value;
    /* The position of the containing struct. NULL if `value` is the struct that was passed to
     * proto_encode(). */
    const struct proto_place *outer;
};

/* A proto_explainer fills in missing error messages while a response is encoded. The encoder calls explain()
 * for each error code whose message field exists in this version but has no text. explain() returns the
 * message, and may use `to` as its buffer. If explain() returns a null slice, the field stays as it is. */
enum { PROTO_MESSAGE_MAX = 1024 };
struct proto_explainer {
    struct slice (*explain)(struct proto_explainer *explainer, int16_t code, const struct proto_place *at,
                            char to[PROTO_MESSAGE_MAX]);
};

/* A "cut" is a part of a message that proto_encode() leaves out of its output, so that the part needn't be
 * copied. The caller sends each cut just before the byte `at` of the output. The cuts are listed in the order
 * of the message. Initialize a struct proto_cuts with {.arena = …}; without an arena, records are copied.
 * There are three kinds of cut:
 * - Large records in memory.
 * - Records that aren't in memory, such as a range of a file. In the message, set the field's p to
 *   PROTO_ELSEWHERE and its len to the records' length.
 * - The elements of one array of structs. In the message, set the array's v to PROTO_ELSEWHERE and its n to
 *   the number of elements. Set proto_cuts.elements to the bytes that the encoded elements take. The caller
 *   encodes each element separately, with the element's type and the message's version. */
struct proto_cut {
    size_t at;
    struct slice records;
};
struct proto_cuts {
    struct arena *arena;
    struct proto_cut *v;
    int n, capacity;
    /* The total bytes of all parts that the encoder has left out of its output, for the caller to send. */
    size_t len;
    size_t elements;
    /* A limit on the output's size, or 0 for no limit. Encoding fails if a string or a bytes field would make
     * the output longer. */
    size_t max;
    /* The encoder sets this to the first error code in the message, or leaves 0 if there is none. */
    int16_t error;
    struct proto_explainer *explainer; /* supplies missing error messages; may be NULL */
};
extern const uint8_t proto_elsewhere[1];
#define PROTO_ELSEWHERE ((uint8_t *)proto_elsewhere)
/* Records in memory that are shorter than this many bytes are copied into the output, and not left for the
 * caller to send. */
enum { PROTO_CUT_MIN = 256 };

/* Appends the encoded message to `out`. If `cuts` is NULL, all records are copied, and no field may be
 * PROTO_ELSEWHERE. After an error, *out is unchanged, but *cuts may have changed. Errors:
 * - E_UNSUPPORTED_VERSION: there is no such version, or the version can't express the message. That is so if
 *   the version lacks a field that is set and isn't ignorable, or doesn't allow null in a field that is null.
 * - E_MESSAGE_TOO_LARGE: a string has more than 32767 bytes, or the message has more than 2 GiB.
 * - E_NOMEM: the output exceeds cuts->max, or the limit of cuts->arena is reached. */
enum err proto_encode(const struct proto_type *t, int version, const void *msg, struct bytes *out,
                      struct proto_cuts *cuts);

/* Appends the message to `out` as one line of JSON, as Kafka's JSON converters print it, with Kafka's field
 * names. Bytes are shown in base64, and records only by their size. Fields that the version lacks are left
 * out, and so are tagged fields that have their default. */
void proto_json(const struct proto_type *t, int version, const void *msg, struct bytes *out);

/* ---- Requests and responses ---- */

enum { PROTO_ELEMENT_BYTES = 256 };

struct proto_request {
    const struct proto_api *api;
    int16_t key, version;
    int32_t correlation_id;
    struct slice client_id; /* May be null. Invalid UTF-8 in the client id isn't replaced. */
    struct slice body;
    /* The caller may set this limit on the number of elements in the request's body, or leave 0 for no limit.
     * Each array element and each tagged field counts as one element. So does each PROTO_ELEMENT_BYTES of a
     * string, or of a bytes field other than records. Decoding a body with too many elements fails with
     * E_NOMEM. */
    int64_t elements_max;
};

/* Parses the header of a request. `frame` is the request without its length prefix. Errors:
 * - E_INVALID_REQUEST: the API is unknown. Only out->key and out->version are set.
 * - E_UNSUPPORTED_VERSION: all fields of *out are set, but the body can't be decoded in this version. For
 *   ApiVersions, the broker then responds in version 0. */
enum err proto_request_header(struct slice frame, struct proto_request *out);
/* Decodes the request's body into *msg. Extra bytes after the body are ignored, as in Kafka, because some
 * clients send such bytes. */
enum err proto_request_body(const struct proto_request *r, struct arena *a, void *msg);

/* proto_request_frame() appends a whole request to *out, and proto_response_frame() a whole response: the
 * length prefix, the header and the body. The length also counts the parts, such as large records, that the
 * encoder leaves for the caller to send (`cuts`). The errors are those of proto_encode(). */
enum err proto_request_frame(const struct proto_api *api, int version, int32_t correlation_id,
                             struct slice client_id, const void *msg, struct bytes *out,
                             struct proto_cuts *cuts);
enum err proto_response_frame(const struct proto_api *api, int version, int32_t correlation_id,
                              const void *msg, struct bytes *out, struct proto_cuts *cuts);

/* A client first reads a response's correlation id with proto_response_header(), and then decodes the body
 * with proto_response_body(). `frame` is the response without its length prefix. */
enum err proto_response_header(struct slice frame, int32_t *correlation_id);
enum err proto_response_body(const struct proto_api *api, int version, struct slice frame, struct arena *a,
                             void *msg);

/* ---- Records of the coordinators' topics. A key begins with an int16 type, a value with an int16 version
 * ---- */

enum err proto_record_key_write(const struct proto_record *r, const void *key, struct bytes *out);
enum err proto_record_value_write(const struct proto_record *r, int version, const void *value,
                                  struct bytes *out);
/* Finds the type of a record in a coordinator's internal topic, from the record's key. Returns
 * E_UNSUPPORTED_VERSION if the type is unknown. The caller should then skip the record. */
enum err proto_record_type(struct slice topic, struct slice key, const struct proto_record **out);
enum err proto_record_key_read(const struct proto_record *r, struct slice key, struct arena *a, void *out);
enum err proto_record_value_read(const struct proto_record *r, struct slice value, struct arena *a,
                                 void *out);
