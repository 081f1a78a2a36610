#include "tools/reassign/assignment_text.h"
#include "base/text/json_doc.h"
#include "tools/cli/table.h"
#include <stdlib.h>

/* ---- reading ---- */

/* Reads the "replicas" and the optional "log_dirs" of one partition into `p`. The directory "any" becomes a
 * null slice. Returns NULL, or what is wrong. */
static const char *replicas_parse(struct arena *a, struct assignment *p, const struct doc *replicas,
                                  const struct doc *dirs)
{
    const char *name = arena_printf(a, "%.*s-%d", STR(p->topic), p->partition);

    p->n = doc_length(replicas);
    if (p->n == 0)
        return arena_printf(a, "%s has no \"replicas\"", name);
    if (dirs && doc_length(dirs) != p->n)
        return arena_printf(a, "%s has %d replicas and %d log_dirs", name, p->n, doc_length(dirs));
    p->replicas = arena_array(a, *p->replicas, p->n);
    p->dirs = arena_array(a, *p->dirs, p->n);
    for (int i = 0; i < p->n; i++) {
        const char *dir = dirs ? doc_str(doc_at(dirs, i)) : "any";
        int64_t id;

        if (!doc_int(doc_at(replicas, i), 0, INT32_MAX, &id) || !dir)
            return arena_printf(
                a, "%s: \"replicas\" must be ids of brokers, and \"log_dirs\" must be paths or \"any\"",
                name);
        if (replicas_contain(p->replicas, i, (int32_t)id))
            return arena_printf(a, "%s names broker %d twice", name, (int)id);
        p->replicas[i] = (int32_t)id;
        if (strcmp(dir, "any") != 0)
            p->dirs[i] = SLICE(dir);
    }
    return NULL;
}

/* Reads all partitions of a reassignment file into `out`, sorted. Returns NULL, or what is wrong. */
static const char *parse_partition_list(struct arena *a, const struct doc *root, struct assignments *out)
{
    const struct doc *list = doc_get(root, "partitions");
    const struct doc *version = doc_get(root, "version");
    const char *why = NULL;

    if (version && doc_int_or_zero(version) != 1)
        return "\"version\" must be 1";
    if (doc_length(list) == 0)
        return "the list \"partitions\" is missing or empty";
    out->v = arena_array(a, *out->v, list->n);
    for (int i = 0; !why && i < doc_length(list); i++) {
        struct assignment *p = &out->v[out->n++];
        const struct doc *row = doc_at(list, i);
        const char *topic = doc_str(doc_get(row, "topic"));
        int64_t partition;

        if (!topic || !doc_int(doc_get(row, "partition"), 0, INT32_MAX, &partition))
            return "each entry of \"partitions\" needs a topic and a partition";
        p->topic = SLICE(topic);
        p->partition = (int32_t)partition;
        why = replicas_parse(a, p, doc_get(row, "replicas"), doc_get(row, "log_dirs"));
    }
    assignments_sort(out);
    for (int i = 1; !why && i < out->n; i++)
        if (assignment_order(&out->v[i - 1], &out->v[i]) == 0)
            why = arena_printf(a, "%.*s-%d is listed twice", STR(out->v[i].topic), out->v[i].partition);
    return why;
}

static const struct doc *root_parse(struct arena *a, struct slice json, const char **why)
{
    struct doc_outcome outcome;
    const struct doc *root = doc_parse(a, json, NULL, &outcome);

    if (!root)
        *why = arena_printf(a, "line %d: invalid JSON: %s", outcome.line, outcome.why);
    return root;
}

bool assignments_parse(struct arena *a, struct slice json, struct assignments *out, const char **why)
{
    const struct doc *root = root_parse(a, json, why);

    *out = (struct assignments){0};
    if (!root)
        return false;
    *why = parse_partition_list(a, root, out);
    return !*why;
}

bool topics_parse(struct arena *a, struct slice json, struct slice **topics, int *n, const char **why)
{
    const struct doc *root = root_parse(a, json, why);
    const struct doc *list = doc_get(root, "topics");

    *n = 0;
    if (!root)
        return false;
    *why = doc_length(list) ? NULL : "the list \"topics\" is missing or empty";
    *topics = arena_array(a, **topics, doc_length(list));
    for (int i = 0; !*why && i < doc_length(list); i++) {
        const char *name = doc_str(doc_get(doc_at(list, i), "topic"));

        if (!name) {
            *why = "each entry of \"topics\" must look like {\"topic\": \"name\"}";
            break;
        }
        for (int k = 0; k < *n; k++)
            if (slice_eq((*topics)[k], SLICE(name)))
                *why = arena_printf(a, "%s is listed twice", name);
        (*topics)[(*n)++] = SLICE(name);
    }
    return !*why;
}

/* ---- writing ---- */

void assignments_write_json(const struct assignments *s, struct bytes *out)
{
    struct json j = {.out = out};

    json_open(&j, NULL, '{');
    json_int(&j, "version", 1);
    json_open(&j, "partitions", '[');
    each (p, *s) {
        json_open(&j, NULL, '{');
        json_text(&j, "topic", p->topic);
        json_int(&j, "partition", p->partition);
        json_open(&j, "replicas", '[');
        for (int k = 0; k < p->n; k++)
            json_int(&j, NULL, p->replicas[k]);
        json_close(&j, ']');
        json_open(&j, "log_dirs", '[');
        for (int k = 0; k < p->n; k++)
            json_text(&j, NULL, p->dirs && p->dirs[k].p ? p->dirs[k] : SLICE("any"));
        json_close(&j, ']');
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
}

/* ---- throttles ---- */

static int text_order(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const char *throttled_replicas_text(struct arena *a, const struct copy *v, int n, struct slice topic,
                                    bool followers)
{
    size_t capacity = 1;
    size_t n_words = 0;
    size_t len = 1;

    for (int i = 0; i < n; i++)
        capacity += (size_t)(followers ? v[i].n_targets : v[i].n_sources);
    const char **words = arena_array(a, const char *, capacity);
    for (int i = 0; i < n; i++) {
        const int32_t *brokers = followers ? v[i].targets : v[i].sources;
        const int n_brokers = followers ? v[i].n_targets : v[i].n_sources;

        if (!slice_eq(v[i].topic, topic))
            continue;
        for (int k = 0; k < n_brokers; k++) {
            words[n_words] = arena_printf(a, "%d:%d", v[i].partition, brokers[k]);
            len += strlen(words[n_words++]) + 1;
        }
    }
    qsort(words, n_words, sizeof(*words), text_order);
    char *text = arena_alloc(a, len);
    char *end = text;
    for (size_t i = 0; i < n_words; i++)
        end += sprintf(end, "%s%s", i ? "," : "", words[i]);
    return text;
}
