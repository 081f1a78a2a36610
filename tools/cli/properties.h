/* Parses settings. They come as one argument (k1=v1,k2=[v1,v2],k3=v3) or as a file of name=value lines.
 * Loop: any. Memory: from the arena. */
#pragma once
#include "base/mem.h"

struct property {
    const char *name;
    const char *value;
};
struct properties {
    struct property *v;
    int n;
};

/* Kafka's --add-config: settings separated by commas; square brackets enclose a list. false: `why` says what is wrong. */
bool properties_inline(struct arena *a, const char *text, struct properties *out, struct bytes *why);
/* Kafka's --delete-config: names separated by commas. */
void properties_names(struct arena *a, const char *text, struct properties *out);
/* A properties file, read as the node reads its own. Values keep the blanks at their end. Returns NULL, or what is wrong. */
const char *properties_file(struct arena *a, struct slice text, struct properties *out);
/* One name=value. false: there is no '='. */
bool property_parse(struct arena *a, const char *text, struct property *out);
/* Numbers from 0 on, such as ids of brokers, with `separator` between them. false: the text is something else. */
bool ids_parse(struct arena *a, const char *text, char separator, int32_t **out, int32_t *n);
