/* Finds the topics that match a consumer's subscription by regular expression. The search runs in steps of a
 * few milliseconds, so that it doesn't block the loop. The syntax is RE2's, as in Kafka.
 * Loop: any. */
#pragma once
#include "base/text/regex.h"
#include "metadata/image.h"

struct topic_search {
    struct arena arena; /* memory for `text` and the names */
    struct slice text;  /* the expression */
    struct bytes found; /* the matching names so far, as an array of struct slice */
    /* E_INVALID_REGULAR_EXPRESSION if the expression is invalid, or matching took too much work. */
    enum err err;
    int64_t image_offset; /* the offset of the metadata image with which the search began */
    struct slice next;    /* the topic name with which the next step begins */
    struct regex *regex;
    struct regex_matcher *matcher;
};

/* Begins a search. The matching names count against the memory limit `allowance`. If that limit is exceeded,
 * the search ends with E_NOMEM. */
void topic_search_init(struct topic_search *s, struct heap *heap, struct allowance *allowance,
                       struct slice regex, const struct image *image);
/* Continues the search for a few milliseconds, and returns true if the search has ended. Only topics for
 * which `visible` returns true can match. Each step may be given a newer metadata image. */
bool topic_search_step(struct topic_search *s, const struct image *image,
                       bool (*visible)(const void *arg, struct slice topic), const void *arg);
void topic_search_drop(struct topic_search *s);
