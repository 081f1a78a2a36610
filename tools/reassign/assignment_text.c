#include "tools/reassign/assignment_text.h"
#include "tools/cli/table.h"
#include <jansson.h>
#include <stdlib.h>

/* ---- reading ---- */

static const char *replicas_parse(struct arena *a, struct assignment *p, json_t *replicas, json_t *dirs)
{
    const char *name = arena_printf(a, "%.*s-%d", (int)p->topic.len, p->topic.p, p->partition);

    p->n = (int)json_array_size(replicas);
    if (p->n == 0)
        return arena_printf(a, "%s has no \"replicas\"", name);
    if (dirs && json_array_size(dirs) != (size_t)p->n)
        return arena_printf(a, "%s has %d replicas and %zu log_dirs", name, p->n, json_array_size(dirs));
    p->replicas = arena_alloc(a, (size_t)p->n * sizeof(*p->replicas));
    p->dirs = arena_alloc(a, (size_t)p->n * sizeof(*p->dirs));
    for (int i = 0; i < p->n; i++) {
        json_t *id = json_array_get(replicas, (size_t)i);
        const char *dir = dirs ? json_string_value(json_array_get(dirs, (size_t)i)) : "any";

        if (!json_is_integer(id) || json_integer_value(id) < 0 || json_integer_value(id) > INT32_MAX || !dir)
            return arena_printf(
                a, "%s: \"replicas\" must be ids of brokers, and \"log_dirs\" must be paths or \"any\"",
                name);
        if (replicas_contain(p->replicas, i, (int32_t)json_integer_value(id)))
            return arena_printf(a, "%s names broker %lld twice", name, (long long)json_integer_value(id));
        p->replicas[i] = (int32_t)json_integer_value(id);
        if (strcmp(dir, "any") != 0)
            p->dirs[i] = arena_copy(a, SLICE(dir));
    }
    return NULL;
}

static const char *parse_partition_list(struct arena *a, json_t *root, struct assignments *out)
{
    json_t *list = json_object_get(root, "partitions"), *version = json_object_get(root, "version");
    const char *why = NULL;

    if (version && json_integer_value(version) != 1)
        return "\"version\" must be 1";
    if (json_array_size(list) == 0)
        return "the list \"partitions\" is missing or empty";
    out->v = arena_alloc(a, json_array_size(list) * sizeof(*out->v));
    for (size_t i = 0; !why && i < json_array_size(list); i++) {
        struct assignment *p = &out->v[out->n++];
        json_t *row = json_array_get(list, i);
        const char *topic;
        json_int_t partition;

        if (json_unpack(row, "{s:s, s:I}", "topic", &topic, "partition", &partition) || partition < 0 ||
            partition > INT32_MAX)
            return "each entry of \"partitions\" needs a topic and a partition";
        p->topic = arena_copy(a, SLICE(topic));
        p->partition = (int32_t)partition;
        why = replicas_parse(a, p, json_object_get(row, "replicas"), json_object_get(row, "log_dirs"));
    }
    assignments_sort(out);
    for (int i = 1; !why && i < out->n; i++)
        if (assignment_order(&out->v[i - 1], &out->v[i]) == 0)
            why = arena_printf(a, "%.*s-%d is listed twice", (int)out->v[i].topic.len, out->v[i].topic.p,
                               out->v[i].partition);
    return why;
}

static json_t *root_parse(struct arena *a, struct slice json, const char **why)
{
    json_error_t fault;
    json_t *root = json_loadb((const char *)json.p, json.len, 0, &fault);

    if (!root)
        *why = arena_printf(a, "line %d: invalid JSON: %s", fault.line, fault.text);
    return root;
}

bool assignments_parse(struct arena *a, struct slice json, struct assignments *out, const char **why)
{
    json_t *root = root_parse(a, json, why);

    *out = (struct assignments){0};
    if (!root)
        return false;
    *why = parse_partition_list(a, root, out);
    json_decref(root);
    return !*why;
}

bool topics_parse(struct arena *a, struct slice json, struct slice **topics, int *n, const char **why)
{
    json_t *root = root_parse(a, json, why), *list = json_object_get(root, "topics");

    *n = 0;
    if (!root)
        return false;
    *why = json_array_size(list) ? NULL : "the list \"topics\" is missing or empty";
    *topics = arena_alloc(a, (json_array_size(list) + 1) * sizeof(**topics));
    for (size_t i = 0; !*why && i < json_array_size(list); i++) {
        const char *name = json_string_value(json_object_get(json_array_get(list, i), "topic"));

        if (!name) {
            *why = "each entry of \"topics\" must look like {\"topic\": \"name\"}";
            break;
        }
        for (int k = 0; k < *n; k++)
            if (slice_eq((*topics)[k], SLICE(name)))
                *why = arena_printf(a, "%s is listed twice", name);
        (*topics)[(*n)++] = arena_copy(a, SLICE(name));
    }
    json_decref(root);
    return !*why;
}

/* ---- writing ---- */

void assignments_write_json(const struct assignments *s, struct bytes *out)
{
    struct json j = {.out = out};

    json_open(&j, NULL, '{');
    json_int(&j, "version", 1);
    json_open(&j, "partitions", '[');
    for (int i = 0; i < s->n; i++) {
        json_open(&j, NULL, '{');
        json_text(&j, "topic", s->v[i].topic);
        json_int(&j, "partition", s->v[i].partition);
        json_open(&j, "replicas", '[');
        for (int k = 0; k < s->v[i].n; k++)
            json_int(&j, NULL, s->v[i].replicas[k]);
        json_close(&j, ']');
        json_open(&j, "log_dirs", '[');
        for (int k = 0; k < s->v[i].n; k++)
            json_text(&j, NULL, s->v[i].dirs && s->v[i].dirs[k].p ? s->v[i].dirs[k] : SLICE("any"));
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
    size_t capacity = 1, n_words = 0, len = 1;

    for (int i = 0; i < n; i++)
        capacity += (size_t)(followers ? v[i].n_targets : v[i].n_sources);
    const char **words = arena_alloc(a, capacity * sizeof(*words));
    for (int i = 0; i < n; i++) {
        const int32_t *brokers = followers ? v[i].targets : v[i].sources;

        for (int k = 0; slice_eq(v[i].topic, topic) && k < (followers ? v[i].n_targets : v[i].n_sources);
             k++) {
            words[n_words] = arena_printf(a, "%d:%d", v[i].partition, brokers[k]);
            len += strlen(words[n_words++]) + 1;
        }
    }
    qsort(words, n_words, sizeof(*words), text_order);
    char *text = arena_alloc(a, len), *end = text;
    for (size_t i = 0; i < n_words; i++)
        end += sprintf(end, "%s%s", i ? "," : "", words[i]);
    return text;
}
