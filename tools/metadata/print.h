/* Prints parts of the cluster's metadata (an *image*), such as a broker or a partition, as text and as JSON.
 * Loop: any. Memory: text is appended; nothing is kept. */
#pragma once
#include "metadata/image.h"
#include "tools/cli/table.h"

/* The meta_json_…() functions write a part of the metadata as a JSON object. `name` is the object's member
 * name, as for json_open(). */
void meta_json_feature(struct json *j, const char *name, const struct image_feature *f);
void meta_json_broker(struct json *j, const char *name, const struct image_broker *b);
void meta_json_controller(struct json *j, const char *name, const struct image_controller *c);
/* Writes the JSON member "owner", or nothing if `owner` is empty. */
void meta_json_owner(struct json *j, struct slice owner);
void meta_json_partition(struct json *j, const char *name, const struct image *i,
                         const struct image_partition *p);
void meta_json_config(struct json *j, const char *name, const struct image_config *c);

/* Appends a line like "Online  leader 1  epoch 3  replicas 1,2 (2 Offline)  ISR 1". Empty optional lists, such as the ELR, are
 * omitted. */
void meta_text_partition(const struct image *i, const struct image_partition *p, struct bytes *out);
/* Appends a line like "unfenced  rack a  epoch 5  PLAINTEXT://…". */
void meta_text_broker(const struct image_broker *b, struct bytes *out);
