/* A parsed .proto file whose names are resolved. The file has its protobuf descriptor, and one "node" for
 * each declaration, such as a message or a field. A node points to the nodes that the declaration's names
 * refer to.
 *
 * Memory: everything is allocated from the arena of the work that has parsed the file (schema/work.h), and
 *         never changes afterwards.
 * Always: a full name begins with a dot, and has at most PB_NAME_MAX bytes. Messages are nested at most
 *         PB_NESTING_MAX deep.
 * Errors: each lookup is charged to the work's budget, and finds nothing once a limit of that budget is
 *         exceeded. */
#pragma once
#include "base/text/text.h"
#include "file_descriptor.pb-c.h"
#include "schema/schema.h"

enum { PB_NAME_MAX = 1000, PB_NESTING_MAX = 32, PB_NUMBER_MAX = (1 << 29) - 1 };

/* The values of the next three enums are the numbers that protobuf itself uses. */
enum pb_label { PB_OPTIONAL = 1, PB_REQUIRED, PB_REPEATED };
enum pb_wire { WIRE_VARINT, WIRE_FIXED64, WIRE_LENGTH, WIRE_GROUP, WIRE_GROUP_END, WIRE_FIXED32 };
enum pb_type {
    PB_DOUBLE = 1,
    PB_FLOAT,
    PB_INT64,
    PB_UINT64,
    PB_INT32,
    PB_FIXED64,
    PB_FIXED32,
    PB_BOOL,
    PB_STRING,
    PB_GROUP,
    PB_MESSAGE,
    PB_BYTES,
    PB_UINT32,
    PB_ENUM,
    PB_SFIXED32,
    PB_SFIXED64,
    PB_SINT32,
    PB_SINT64,
    PB_TYPES
};

struct pb_type_info {
    const char *name;
    enum pb_wire wire;
    /* Types of the same family are compatible: a field of one type can read data of another. */
    enum pb_type family;
    int bits; /* the width of an integer type, or 0 if the type is no integer */
    bool is_signed;
};
extern const struct pb_type_info pb_types[PB_TYPES];
extern const char *const pb_labels[PB_REPEATED + 1];

enum pb_kind {
    NODE_FILE,
    NODE_MESSAGE,
    NODE_FIELD,
    NODE_EXTENSION,
    NODE_ONEOF,
    NODE_EXTENSION_RANGE,
    NODE_ENUM,
    NODE_CONSTANT,
    NODE_SERVICE,
    NODE_METHOD,
    NODE_PACKAGE
};

/* How a message or an enum is represented in JSON. Map entries and protobuf's well-known types have special
 * forms. */
enum pb_form {
    FORM_PLAIN,
    FORM_MAP_ENTRY,
    /* Represented by the value of its only field: the wrapper types, Struct and ListValue. */
    FORM_ONLY_FIELD,
    FORM_TIMESTAMP,
    FORM_DURATION,
    FORM_FIELD_MASK,
    FORM_VALUE,
    FORM_NULL,
    FORM_ANY
};

struct pb_nodes {
    VECTOR(struct pb_node *);
};

/* An entry of a struct pb_index, which finds nodes by a name and a number. Among entries with equal keys, the
 * earliest declaration comes first. */
struct pb_key {
    const char *name;
    int32_t number;
    struct pb_node *node;
};
struct pb_index {
    VECTOR(struct pb_key);
};
/* Values for pb_key.number in a key that consists only of a name. They say which kind of name it is. */
enum { BY_NAME, BY_JSON_NAME };

struct pb_node {
    enum pb_kind kind;
    enum pb_form form;
    int order; /* the node's index in pb_file.nodes */
    /* The number of a field or of an enum's constant. For a message, its index in the descriptor. */
    int32_t number;
    char *name, *full_name;
    const struct pb_file *file;
    struct pb_node *parent;
    union {
        void *descriptor;
        PbMessage *message;
        PbField *field;
        PbRange *range;
        PbEnum *enumeration;
        PbMethod *method;
    };
    /* Points to the encoded options in the node's descriptor. `has_options` points into the descriptor
     * too. */
    ProtobufCBinaryData *options;
    protobuf_c_boolean *has_options;
    VECTOR(const char *) option_texts; /* the options as canonical text, each as `name = value` */

    struct pb_nodes members; /* the fields of a message or a oneof, or the constants of an enum */
    struct pb_nodes messages;
    struct pb_nodes others; /* the nested declarations that are neither in `members` nor in `messages` */
    /* Finds the members by name or by number. A key for a number has an empty name. */
    struct pb_index index;
    /* For the message type of a group or of a map's entry, the field that declares it. */
    const struct pb_node *owner;
    int n_required;

    /* For a message: the message's index among the messages of the printed .proto text, which may differ from
     * its index in the descriptor (indexes.c). The field is_spelled_out is only for a message too. */
    int32_t index_in_text;
    /* True for a map's entry type that is printed as an explicit message. The map's field is then printed as
     * a repeated field, instead of as map<K, V>. */
    bool is_spelled_out;

    /* The remaining fields are only for a field or an extension. */
    bool is_packed;
    bool has_map_syntax;  /* true if the field was written as map<K, V> */
    struct pb_node *type; /* the field's message or enum type, or NULL for a scalar type */
    /* The oneof that contains the field, or NULL. It is also NULL for proto3's `optional`, although the
     * descriptor has a oneof for that. */
    struct pb_node *oneof;
    const struct pb_node *extendee;
};

struct pb_files {
    VECTOR(const struct pb_file *);
};

struct pb_file {
    struct schema schema;
    PbFile *descriptor;
    bool is_proto3, is_stored;
    struct pb_node *root;
    struct pb_nodes nodes;
    struct pb_index symbols; /* finds the file's declarations by their full names */
    /* Finds the file's extensions by the full name of the extended message, and the field's number. */
    struct pb_index extensions;
    /* Three lists of files, each of which begins with this file itself. `exported` has the files that an
     * importer of this file sees. `visible` has the files that this file sees. `reachable` has all files that
     * this file imports, at any depth. */
    struct pb_files exported, visible, reachable;
};

void pb_index_add(struct schema_work *w, struct pb_index *index, const char *name, int32_t number,
                  struct pb_node *node);
void pb_index_sort(struct schema_work *w, struct pb_index *index);
struct pb_node *pb_index_find(struct schema_work *w, const struct pb_index *index, const char *name,
                              int32_t number);

struct pb_node *pb_find(struct schema_work *w, const struct pb_files *files, const char *full_name);
/* Finds a declaration of this kind in `file` and all files that it imports at any depth. `name` is a full
 * name without the leading dot. If `name` is a URL, as in an Any, only the part after the last slash is
 * used. */
const struct pb_node *pb_find_global(struct schema_work *w, const struct pb_file *file, struct slice name,
                                     enum pb_kind kind);
/* Resolves a name as protoc does, by searching `scope` and then each enclosing scope. */
struct pb_node *pb_resolve(struct schema_work *w, const struct pb_node *scope, const char *name,
                           bool only_types);
const struct pb_node *pb_member(struct schema_work *w, const struct pb_node *type, int32_t number);
/* Finds the field of `message` with this number, or else an extension with this number in `file` or its
 * imports. */
const struct pb_node *pb_field(struct schema_work *w, const struct pb_file *file,
                               const struct pb_node *message, int32_t number);
bool pb_extends(struct schema_work *w, const struct pb_file *file, const struct pb_node *extension,
                const struct pb_node *message);

bool pb_is_repeated(const struct pb_node *field);
bool pb_is_map(const struct pb_node *field);
/* Returns true if the field's type is a message or a group. */
bool pb_is_message(const struct pb_node *field);
/* Returns true if the field's type is a number, an enum or bool. */
bool pb_is_numeric(const struct pb_node *field);
/* Returns true if the field distinguishes a zero value from an unset value. */
bool pb_has_presence(const struct pb_node *field);
/* Returns the label that the field has in the .proto text, or 0 if the text has no label. */
enum pb_label pb_written_label(const struct pb_node *field);
const char *pb_type_text(struct schema_work *w, const struct pb_node *field);
char *pb_camel_case(struct schema_work *w, const char *name);
char *pb_lower_case(struct schema_work *w, const char *name);
char *pb_entry_name(struct schema_work *w, const char *field_name);

/* Adds an error message to `w`. The message begins with the name of the declaration `node`. Returns false. */
bool pb_fail(struct schema_work *w, const struct pb_node *node, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Like pb_fail(), but for a mistake that is tolerated in a schema that the registry has already stored. For
 * such a schema, the macro adds no message and evaluates to true. */
#define pb_flaw(w, node, ...) ((node)->file->is_stored || pb_fail(w, node, __VA_ARGS__))

static inline const char *pb_package(const PbFile *d)
{
    return d->package ? d->package : "";
}

static inline bool pb_has_syntax(const PbFile *d, const char *name)
{
    return strcmp(d->syntax && d->syntax[0] ? d->syntax : "proto2", name) == 0;
}
