/* A linked .proto file: its descriptor, and for each declaration a node that points to what the declaration's names mean.
 *
 * Memory: everything lies in the arena of the work that has parsed the file, and never changes afterwards.
 * Always: a full name begins with a dot, and has at most PB_NAME_MAX bytes. Messages are nested at most PB_NESTING_MAX deep.
 * Errors: a look-up pays steps, and finds nothing once a limit is exceeded. */
#pragma once
#include "base/text/text.h"
#include "file_descriptor.pb-c.h"
#include "schema/schema.h"

enum { PB_NAME_MAX = 1000, PB_NESTING_MAX = 32, PB_NUMBER_MAX = (1 << 29) - 1 };

/* These three have the numbers of the format. */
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
    enum pb_type family; /* the types of a family can read each other */
    int bits;            /* 0: it is no integer */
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

/* How a type looks in JSON. */
enum pb_form {
    FORM_PLAIN,
    FORM_MAP_ENTRY,
    FORM_ONLY_FIELD, /* the wrappers, Struct and ListValue */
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

/* Finds nodes by a name and a number. Among equal keys, the first declaration comes first. */
struct pb_key {
    const char *name;
    int32_t number;
    struct pb_node *node;
};
struct pb_index {
    VECTOR(struct pb_key);
};
enum { BY_NAME, BY_JSON_NAME }; /* the number in a key that needs only a name */

struct pb_node {
    enum pb_kind kind;
    enum pb_form form;
    int order;      /* in the file's nodes */
    int32_t number; /* of a message: its index in the descriptor */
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
    ProtobufCBinaryData *options; /* in the descriptor, like has_options */
    protobuf_c_boolean *has_options;
    VECTOR(const char *) option_texts; /* canonical, each as `name = value` */

    struct pb_nodes members; /* the fields of a message or a oneof, or the constants of an enum */
    struct pb_nodes messages;
    struct pb_nodes others;      /* all other declarations in it */
    struct pb_index index;       /* of the members; the key for a number has an empty name */
    const struct pb_node *owner; /* the field that declares this group or map entry */
    int n_required;

    /* Of a message; see indexes.c: */
    int32_t index_in_text;
    bool is_spelled_out; /* it is an entry that is printed as a message, and its owner as a repeated field */

    /* Of a field or an extension: */
    bool is_packed;
    bool has_map_syntax;   /* it was written as map<K, V> */
    struct pb_node *type;  /* NULL: a scalar */
    struct pb_node *oneof; /* NULL also for proto3's `optional` */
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
    struct pb_index symbols;    /* by full name */
    struct pb_index extensions; /* by the extendee's full name, and the number */
    /* Each begins with the file itself: what an importer sees, what the file sees, and all that it imports at any depth. */
    struct pb_files exported, visible, reachable;
};

void pb_index_add(struct schema_work *w, struct pb_index *index, const char *name, int32_t number,
                  struct pb_node *node);
void pb_index_sort(struct schema_work *w, struct pb_index *index);
struct pb_node *pb_index_find(struct schema_work *w, const struct pb_index *index, const char *name,
                              int32_t number);

struct pb_node *pb_find(struct schema_work *w, const struct pb_files *files, const char *full_name);
/* Searches all reachable files for a name that lacks its first dot. Of a URL, only the last part counts. */
const struct pb_node *pb_find_global(struct schema_work *w, const struct pb_file *file, struct slice name,
                                     enum pb_kind kind);
/* Searches from `scope` outwards, as protoc does. */
struct pb_node *pb_resolve(struct schema_work *w, const struct pb_node *scope, const char *name,
                           bool only_types);
const struct pb_node *pb_member(struct schema_work *w, const struct pb_node *type, int32_t number);
/* A field, or an extension that `file` can reach. */
const struct pb_node *pb_field(struct schema_work *w, const struct pb_file *file,
                               const struct pb_node *message, int32_t number);
bool pb_extends(struct schema_work *w, const struct pb_file *file, const struct pb_node *extension,
                const struct pb_node *message);

bool pb_is_repeated(const struct pb_node *field);
bool pb_is_map(const struct pb_node *field);
bool pb_is_message(const struct pb_node *field);             /* or a group */
bool pb_is_numeric(const struct pb_node *field);             /* also enums and bool */
bool pb_has_presence(const struct pb_node *field);           /* a zero differs from no value */
enum pb_label pb_written_label(const struct pb_node *field); /* 0: its text has none */
const char *pb_type_text(struct schema_work *w, const struct pb_node *field);
char *pb_camel_case(struct schema_work *w, const char *name);
char *pb_lower_case(struct schema_work *w, const char *name);
char *pb_entry_name(struct schema_work *w, const char *field_name);

/* Adds a problem that begins with the node's name. Returns false. */
bool pb_fail(struct schema_work *w, const struct pb_node *node, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for a flaw that a stored schema may have. For such a schema it is true. */
#define pb_flaw(w, node, ...) ((node)->file->is_stored || pb_fail(w, node, __VA_ARGS__))

static inline const char *pb_package(const PbFile *d)
{
    return d->package ? d->package : "";
}

static inline bool pb_has_syntax(const PbFile *d, const char *name)
{
    return strcmp(d->syntax && d->syntax[0] ? d->syntax : "proto2", name) == 0;
}
