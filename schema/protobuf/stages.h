/* The stages that parse, check, print and use a .proto file. format.c runs them in order. Each stage is in
 * the .c file with its name, such as pb_link() in link.c.
 *
 * Errors: a stage that fails returns NULL or false. The work (schema/work.h) then has an error message or an
 *         exceeded limit. */
#pragma once
#include "schema/protobuf/model.h"

/* ---- the stages that build a pb_file, in this order ---- */

/* Parses the text of a .proto file into a descriptor. The names of types aren't resolved yet, and stay as
 * they are written. The descriptor's `options` fields hold text for now: one option in each line, as
 * pb_take_option() writes it. */
PbFile *pb_parse(struct schema_work *w, struct slice text);
/* Creates a struct pb_node for each declaration of the file, and resolves names and default values. The
 * file's descriptor may come from an attacker. The caller must first fill in the file's lists of imports:
 * `exported`, `visible` and `reachable`. */
bool pb_link(struct schema_work *w, struct pb_file *file);
/* Replaces the text of a declaration's options by their binary encoding. `standard` is the parsed
 * standard_options.proto. */
bool pb_options_encode(struct schema_work *w, const struct pb_file *standard, struct pb_node *node);
/* Checks the file against the rules of the protobuf language, and marks the maps, groups, packed fields and
 * well-known types. */
bool pb_check(struct schema_work *w, struct pb_file *file);
/* Fills in node->option_texts from the node's encoded options. */
bool pb_options_describe(struct schema_work *w, const struct pb_file *standard, struct pb_node *node);
/* Decides which of the hidden entry types of map fields are printed as explicit messages. Then sets each
 * message's index_in_text, which is the message's position in the printed file. A record names its message
 * type by position, and clients differ in whether they count the entry types (see indexes.c). */
void pb_place_messages(struct schema_work *w, struct pb_file *file, struct schema_sender sender,
                       bool is_from_text);

/* ---- the stages that use a pb_file ---- */

struct pb_layout {
    bool is_sorted;
    /* True to print a text that is only for comparing two files. That text doesn't show at which positions
     * maps, oneofs and imports are declared. */
    bool is_outline;
};
bool pb_print(struct schema_work *w, const struct pb_file *file, struct pb_layout layout, struct bytes *out);
bool pb_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);
bool pb_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
/* Converts an encoded protobuf message of the known type `type` to JSON, and appends the JSON to `out`.
 * `bytes` must not begin with Confluent's message indexes. */
bool pb_decode_message(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
                       struct slice bytes, struct bytes *out);
bool pb_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
               struct bytes *out);

/* ---- indexes.c ---- */

/* Removes Confluent's message indexes from the front of *payload, and returns the message type that they
 * select. Returns NULL if the indexes select no single message. An error message is added to `w` only if the
 * indexes fit two messages. */
const struct pb_node *pb_take_indexes(struct schema_work *w, const struct pb_node *root,
                                      struct slice *payload);
/* Appends Confluent's message indexes for this message type to `out`. Returns false if the indexes are
 * ambiguous, so that a consumer might decode the record as another message. */
bool pb_put_indexes(struct schema_work *w, const struct pb_node *message, struct bytes *out);
bool pb_have_same_indexes(struct schema_work *w, const struct pb_file *posted, const struct pb_file *stored,
                          bool normalizes);
