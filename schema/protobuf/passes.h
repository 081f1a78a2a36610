/* The passes over a file, which format.c puts together. Each lies in the file of its name.
 * Errors: NULL or false, with a problem or an exceeded limit in the work. */
#pragma once
#include "schema/protobuf/model.h"

/* ---- making a file, in this order ---- */

/* Names of types stay as they are written. `options` hold text, one option in each line, as pb_take_option() writes it. */
PbFile *pb_parse(struct schema_work *w, struct slice text);
/* Makes the nodes, and resolves names and defaults. The descriptor may be hostile. The lists of files must be complete. */
bool pb_link(struct schema_work *w, struct pb_file *file);
/* Replaces the text in a node's options by their encoding. `standard` is standard_options.proto. */
bool pb_options_encode(struct schema_work *w, const struct pb_file *standard, struct pb_node *node);
/* Applies the rules of the language, and finds maps, groups, packed fields and well-known types. */
bool pb_check(struct schema_work *w, struct pb_file *file);
/* Fills option_texts. */
bool pb_options_describe(struct schema_work *w, const struct pb_file *standard, struct pb_node *node);
/* Decides which entries of maps are spelled out, and fills index_in_text. It lies in indexes.c. */
void pb_place_messages(struct schema_work *w, struct pb_file *file, struct schema_sender sender,
                       bool is_from_text);

/* ---- using it ---- */

struct pb_layout {
    bool is_sorted;
    bool is_outline; /* only for comparing: it leaves out where maps, oneofs and imports are declared */
};
bool pb_print(struct schema_work *w, const struct pb_file *file, struct pb_layout layout, struct bytes *out);
bool pb_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);
bool pb_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
/* The second half of pb_decode(), after pb_take_indexes(). */
bool pb_decode_message(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
                       struct slice bytes, struct bytes *out);
bool pb_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
               struct bytes *out);

/* ---- indexes.c ---- */

/* NULL: the payload's indexes name no message. There is a problem in the work only if they fit two messages. */
const struct pb_node *pb_take_indexes(struct schema_work *w, const struct pb_node *root,
                                      struct slice *payload);
/* False: a reader might take the record for another message. */
bool pb_put_indexes(struct schema_work *w, const struct pb_node *message, struct bytes *out);
bool pb_have_same_indexes(struct schema_work *w, const struct pb_file *posted, const struct pb_file *stored,
                          bool normalizes);
