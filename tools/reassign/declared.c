#include "tools/reassign/declared.h"
#include "base/text/json_doc.h"
#include "base/text/text.h"
#include <stdlib.h>

static int declared_order(const void *a, const void *b)
{
    return strcmp(((const struct declared_topic *)a)->name, ((const struct declared_topic *)b)->name);
}

/* ---- the file ---- */

/* Returns a JSON value as the text of a setting, or NULL if it is null, an array or an object. A number such
 * as 1e3 or 5.0 becomes 1000 or 5, which a setting for whole numbers accepts. */
static const char *setting_text(struct arena *a, const struct doc *value)
{
    const char *text = (const char *)value->text.p;

    if (value->kind == DOC_NUMBER && strpbrk(text, ".eE"))
        return arena_printf(a, "%.15g", strtod(text, NULL));
    if (value->kind == DOC_TRUE)
        return "true";
    if (value->kind == DOC_FALSE)
        return "false";
    return text;
}

static const char *settings_parse(struct arena *a, struct declared_topic *topic, const struct doc *configs)
{
    if (!configs)
        return NULL;
    if (configs->kind != DOC_OBJECT)
        return arena_printf(a, "%s: \"configs\" must look like {\"retention.ms\": \"1000\"}", topic->name);
    each (config, *configs) {
        const char *name = (const char *)config->name.p;
        const char *value = setting_text(a, config);

        if (!value)
            return arena_printf(a, "%s: the value of %s is neither text nor a number", topic->name, name);
        *vector_add(a, &topic->settings) = (struct property){.name = name, .value = value};
    }
    return NULL;
}

/* Returns the first unknown key of a topic's object, or NULL. No key may be ignored, because a misspelled
 * "configs" would reset all settings of the topic. */
static const char *find_unknown_key(const struct doc *row)
{
    static const char *const known[] = {"topic", "topicId", "partitions", "replicationFactor", "configs"};

    for (int i = 0; doc_is(row, DOC_OBJECT) && i < row->n; i++) {
        bool is_known = false;

        for (size_t k = 0; k < sizeof(known) / sizeof(known[0]); k++)
            is_known |= slice_is(row->v[i].name, known[k]);
        if (!is_known)
            return (const char *)row->v[i].name.p;
    }
    return NULL;
}

/* Reads one topic of the file. "partitions" is a number, or the list that `weir topics --describe --json`
 * prints. Returns NULL, or what is wrong. */
static const char *topic_parse(struct arena *a, struct declared_topic *topic, const struct doc *row)
{
    const char *name = doc_str(doc_get(row, "topic"));
    const char *unknown = find_unknown_key(row);
    const struct doc *partitions = doc_get(row, "partitions");
    const struct doc *replicas = doc_get(row, "replicationFactor");

    if (!name)
        return "each topic must look like {\"topic\": \"name\", \"partitions\": 6, \"replicationFactor\": 3, "
               "\"configs\": {}}";
    if (unknown)
        return arena_printf(
            a, "%s: \"%s\" is unknown; a topic has \"partitions\", \"replicationFactor\" and \"configs\"",
            name, unknown);
    topic->name = name;
    if (doc_is(partitions, DOC_ARRAY)) {
        topic->lists_inherited = true;
        topic->partitions = doc_length(partitions);
        topic->replicas = doc_length(doc_get(doc_at(partitions, 0), "replicas"));
    } else if (partitions) {
        topic->partitions = (int)doc_int_or_zero(partitions);
    }
    if (replicas)
        topic->replicas = (int)doc_int_or_zero(replicas);
    if ((partitions && topic->partitions < 1) || (replicas && topic->replicas < 1))
        return arena_printf(a, "%s: \"partitions\" and \"replicationFactor\" must be at least 1", name);
    return settings_parse(a, topic, doc_get(row, "configs"));
}

static const char *list_parse(struct arena *a, const struct doc *list, struct declared *out)
{
    const char *why = NULL;

    if (!doc_is(list, DOC_ARRAY))
        return "a list of topics is expected, as `weir apply --export` prints it";
    out->v = arena_array(a, *out->v, list->n);
    for (int i = 0; !why && i < doc_length(list); i++)
        why = topic_parse(a, &out->v[out->n++], doc_at(list, i));
    if (why)
        return why;
    qsort(out->v, (size_t)out->n, sizeof(*out->v), declared_order);
    for (int i = 1; i < out->n; i++)
        if (declared_order(&out->v[i - 1], &out->v[i]) == 0)
            return arena_printf(a, "%s is listed twice", out->v[i].name);
    return NULL;
}

bool declared_parse(struct arena *a, struct slice json, struct declared *out, const char **why)
{
    struct doc_outcome outcome;
    const struct doc *root =
        doc_parse(a, json, &(struct doc_options){.refuses_duplicate_names = true}, &outcome);

    *out = (struct declared){0};
    if (!root) {
        *why = arena_printf(a, "line %d: invalid JSON: %s", outcome.line, outcome.why);
        return false;
    }
    *why = list_parse(a, root, out);
    return !*why;
}

/* True if the setting belongs into a file. A throttle belongs to a move in progress, and a secret has no
 * value that could be read. */
static bool is_declarable(const struct present_setting *s)
{
    return s->own && s->value && !strstr(s->name, ".replication.throttled.replicas");
}

static void settings_write(const struct present_topic *topic, struct bytes *out)
{
    int written = 0;

    for (int i = 0; i < topic->n_settings; i++) {
        const struct present_setting *s = &topic->settings[i];

        if (!is_declarable(s))
            continue;
        bytes_printf(out, "%s\n      ", written++ ? "," : "");
        json_quote(out, SLICE(s->name));
        bytes_printf(out, ": ");
        json_quote(out, SLICE(s->value));
    }
    if (written)
        bytes_printf(out, "\n    ");
}

void declared_write(const struct present_topic *have, int n, struct bytes *out)
{
    bytes_printf(out, "[");
    for (int i = 0; i < n; i++) {
        bytes_printf(out, "%s\n  {\n    \"topic\": ", i ? "," : "");
        json_quote(out, SLICE(have[i].name));
        bytes_printf(out, ",\n    \"partitions\": %d,\n    \"replicationFactor\": %d,\n    \"configs\": {",
                     have[i].partitions, have[i].replicas);
        settings_write(&have[i], out);
        bytes_printf(out, "}\n  }");
    }
    bytes_printf(out, "%s]\n", n ? "\n" : "");
}

/* ---- the differences ---- */

/* Parses a setting that says how long or how much is kept. Whatever isn't a limit keeps everything. */
static int64_t retention_limit(const char *value)
{
    int64_t limit;

    return value && slice_int(slice_trim(SLICE(value)), 0, INT64_MAX, &limit) ? limit : INT64_MAX;
}

static bool adds_policy(const struct difference *d, const char *policy)
{
    return strstr(d->to, policy) && !(d->from && strstr(d->from, policy));
}

/* Returns true if a changed setting may make the topic keep fewer records. A setting that is removed counts
 * too, because its inherited value isn't known. */
static bool may_delete_records(const struct difference *d)
{
    static const char *const limits[] = {"retention.ms", "retention.bytes", "min.compaction.lag.ms",
                                         "delete.retention.ms"};

    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
        if (strcmp(d->name, limits[i]) == 0)
            return !d->to || retention_limit(d->to) < retention_limit(d->from);
    if (strcmp(d->name, "cleanup.policy") == 0)
        return !d->to || adds_policy(d, "delete") || adds_policy(d, "compact");
    if (strcmp(d->name, "remote.storage.enable") == 0)
        return d->from && slice_is_true(SLICE(d->from));
    return false;
}

static void add_difference(struct differences *d, struct difference one)
{
    one.may_delete_records = one.name && may_delete_records(&one);
    d->v[d->n++] = one;
}

static const struct present_setting *find_present_setting(const struct present_topic *have, const char *name)
{
    for (int i = 0; i < have->n_settings; i++)
        if (strcmp(have->settings[i].name, name) == 0)
            return &have->settings[i];
    return NULL;
}

static void settings_compare(const struct declared_topic *want, const struct present_topic *have,
                             struct differences *d)
{
    each (p, want->settings) {
        const struct present_setting *now = find_present_setting(have, p->name);

        /* An inherited value is set even if it is equal, because it would otherwise follow the broker's
         * default. */
        const bool is_in_place = now && (now->own || want->lists_inherited);
        if (!is_in_place || !now->value || strcmp(now->value, p->value) != 0)
            add_difference(d, (struct difference){.kind = SETTING_SET,
                                                  .topic = want->name,
                                                  .name = p->name,
                                                  .from = now ? now->value : NULL,
                                                  .to = p->value});
    }
    for (int i = 0; i < have->n_settings; i++) {
        bool wanted = false;

        each (setting, want->settings)
            wanted = wanted || strcmp(setting->name, have->settings[i].name) == 0;
        if (is_declarable(&have->settings[i]) && !wanted)
            add_difference(d, (struct difference){.kind = SETTING_UNSET,
                                                  .topic = want->name,
                                                  .name = have->settings[i].name,
                                                  .from = have->settings[i].value});
    }
}

static void topic_compare(struct arena *a, const struct declared_topic *want,
                          const struct present_topic *have, struct differences *d)
{
    if (want->partitions && want->partitions < have->partitions)
        d->why = arena_printf(a, "%s has %d partitions, and the file says %d: partitions can't be removed",
                              want->name, have->partitions, want->partitions);
    else if (want->replicas && want->replicas != have->replicas)
        d->why = arena_printf(
            a,
            "%s has %d replicas of each partition, and the file says %d: `weir reassign-partitions "
            "--replication-factor %d --topic %s` changes that",
            want->name, have->replicas, want->replicas, want->replicas, want->name);
    else if (want->partitions > have->partitions)
        add_difference(d, (struct difference){.kind = TOPIC_GROW,
                                              .topic = want->name,
                                              .declared = want,
                                              .from = arena_printf(a, "%d", have->partitions),
                                              .to = arena_printf(a, "%d", want->partitions)});
    settings_compare(want, have, d);
}

static int compare_name_with_topic(const void *name, const void *topic)
{
    return strcmp(name, ((const struct present_topic *)topic)->name);
}

const struct present_topic *present_topic_find(const struct present_topic *have, int n, const char *name)
{
    return n ? bsearch(name, have, (size_t)n, sizeof(*have), compare_name_with_topic) : NULL;
}

struct differences differences_find(struct arena *a, const struct declared *want,
                                    const struct present_topic *have, int n, bool prune)
{
    struct differences d = {0};
    size_t capacity = (size_t)want->n + (size_t)n + 1;

    each (topic, *want)
        capacity += (size_t)topic->settings.n + 1;
    for (int i = 0; i < n; i++)
        capacity += (size_t)have[i].n_settings + 1;
    d.v = arena_array(a, *d.v, capacity);
    each (topic, *want)
        if (!present_topic_find(have, n, topic->name))
            add_difference(
                &d, (struct difference){.kind = TOPIC_CREATE, .topic = topic->name, .declared = topic});
    for (int i = 0; i < want->n && !d.why; i++) {
        const struct present_topic *there = present_topic_find(have, n, want->v[i].name);

        if (there)
            topic_compare(a, &want->v[i], there, &d);
    }
    for (int i = 0; i < n && prune; i++) {
        const struct declared_topic key = {.name = have[i].name};

        if (!want->n || !bsearch(&key, want->v, (size_t)want->n, sizeof(key), declared_order))
            add_difference(&d, (struct difference){.kind = TOPIC_DELETE, .topic = have[i].name});
    }
    return d;
}
