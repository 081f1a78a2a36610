/* Finds the topics for a subscription by regular expression, in steps of a few milliseconds. The language is RE2's, as in Kafka.
 * Loop: any. */
#pragma once
#include "base/text/regex.h"
#include "metadata/image.h"

struct topic_search {
    struct arena arena;   /* for `text` and the names */
    struct slice text;    /* the expression */
    struct bytes found;   /* struct slice: the names so far */
    enum err err;         /* E_INVALID_REGULAR_EXPRESSION: it has an error, or matching took too much work */
    int64_t image_offset; /* of the image with which the search began */
    struct slice next;    /* the name with which the next step begins */
    struct regex *regex;
    struct regex_matcher *matcher;
};

/* The matching names are charged to `allowance`. If that is exceeded, the search ends with E_NOMEM. */
void topic_search_init(struct topic_search *s, struct heap *heap, struct allowance *allowance,
                       struct slice regex, const struct image *image);
/* Matches only the topics for which `visible` returns true. Returns true if the search has ended. Each step may get a newer image. */
bool topic_search_step(struct topic_search *s, const struct image *image,
                       bool (*visible)(const void *arg, struct slice topic), const void *arg);
void topic_search_drop(struct topic_search *s);
