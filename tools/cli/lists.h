/* Parses the values of flags that are lists. Files of properties are parsed by base/text/properties.h.
 * Loop: any. Memory: from the arena. */
#pragma once
#include "base/text/properties.h"

/* Parses the value of Kafka's --add-config: settings separated by commas, where square brackets enclose a
 * value that is a list. On an error, returns false and writes a message to `why`. */
bool properties_parse_inline(struct arena *a, const char *text, struct properties *out, struct bytes *why);
/* Parses the value of Kafka's --delete-config: names separated by commas. */
void properties_parse_names(struct arena *a, const char *text, struct properties *out);
/* Returns true if `name` is among `names`, or if `names` is empty. */
bool names_select(const struct properties *names, struct slice name);
/* Splits NAME=VALUE like property_split(), but also trims the value. Returns false if the text has no '='. */
bool property_parse(struct arena *a, const char *text, struct property *out);
/* Parses a list of non-negative numbers, such as broker ids, with `separator` between them. Returns false if
 * the text is invalid. */
bool ids_parse(struct arena *a, const char *text, char separator, int32_t **out, int32_t *n);
const char *ids_text(struct arena *a, const int32_t *v, int n); /* Formats numbers as a list such as 1,2,3. */
