/* `weir topics`: creates, lists, alters and deletes topics. cmd_topics_describe.c describes them. */
#include "tools/admin/cmd_topics.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "metadata/topic_name.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/UndeleteTopic.h"
#include "proto/undelete_codes.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/cli/settings.h"
#include "tools/cli/short_form.h"
#include "tools/client/doomed_records.h"
#include "tools/client/topic_check.h"
#include "tools/client/view_reader.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_topics[] = {
    {"create", 0, FLAG_BOOL, NULL, NULL, NULL, "create a topic"},
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the names of all topics"},
    {"sizes", 0, FLAG_BOOL, NULL, NULL, NULL, "with --list: also show each topic's bytes on the brokers' disks, for one replica and for all"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show partitions, replicas and settings"},
    {"alter", 0, FLAG_BOOL, NULL, NULL, NULL, "add partitions, or change settings"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete topics with all their records"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "the name of the topic; except with --create, it may be a regular expression"},
    {"topic-id", 0, FLAG_TEXT, "ID", NULL, NULL, "with --describe: the id of the topic"},
    {"partitions", 0, FLAG_NUMBER, "N", NULL, NULL, "the number of partitions; the default is num.partitions"},
    {"replication-factor", 0, FLAG_NUMBER, "N", NULL, NULL, "the number of replicas of each partition; the default is default.replication.factor"},
    {"replica-assignment", 0, FLAG_TEXT, "1:2,2:3", NULL, NULL, "the brokers of each partition, the preferred leader first"},
    {"config", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting of the topic, such as retention.ms=7d; may be repeated"},
    {"delete-config", 0, FLAG_TEXT, "NAME", NULL, "Use `weir configs --alter --delete-config`, as in Kafka since 4.0", NULL},
    {"if-exists", 0, FLAG_BOOL, NULL, NULL, NULL, "succeed if the topic doesn't exist"},
    {"if-not-exists", 0, FLAG_BOOL, NULL, NULL, NULL, "succeed if the topic already exists"},
    {"exclude-internal", 0, FLAG_BOOL, NULL, NULL, NULL, "leave out internal topics, such as __consumer_offsets"},
    {"under-replicated-partitions", 0, FLAG_BOOL, NULL, NULL, NULL, "only partitions with a replica that isn't in sync"},
    {"unavailable-partitions", 0, FLAG_BOOL, NULL, NULL, NULL, "only partitions without a live leader"},
    {"under-min-isr-partitions", 0, FLAG_BOOL, NULL, NULL, NULL, "only partitions with fewer replicas in sync than min.insync.replicas"},
    {"at-min-isr-partitions", 0, FLAG_BOOL, NULL, NULL, NULL, "only partitions with exactly min.insync.replicas replicas in sync"},
    {"topics-with-overrides", 0, FLAG_BOOL, NULL, NULL, NULL, "only topics with settings of their own, without their partitions"},
    FLAG_DRY_RUN,
    FLAG_YES,
    {"partition-size-limit-per-response", 0, FLAG_NUMBER, "N", "2000", NULL, "the number of partitions to request at a time"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 30000 };

static int slice_order(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

/* ---- Selecting topics ---- */

/* True if the text has no special characters of a regular expression. */
static bool is_literal(const char *text)
{
    return text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-")] == 0;
}

/* Requests only the topic with that name or id, or all topics if both are NULL. */
static const struct MetadataResponse *fetch_topic_metadata(struct tool *t, const char *name, const char *id)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->allow_auto_topic_creation = false;
    in->topics.n = -1;
    if (name || id) {
        PROTO_ARRAY_NEW(&t->arena, MetadataRequest_MetadataRequestTopic, in->topics, 1);
        in->topics.v[0].name = name ? SLICE(name) : SLICE_NULL;
        if (id && !uuid_parse(SLICE(id), &in->topics.v[0].topic_id)) {
            tool_usage(t, "--topic-id takes an id of 22 characters, not \"%s\"", id);
            return NULL;
        }
    }
    return session_send(t, client_any(), API_Metadata, in);
}

bool topics_find(struct tool *t, struct topics *out)
{
    const char *name = flag_text(&t->flags, "topic");
    const char *id = flag_text(&t->flags, "topic-id");
    /* A name in a short form, as in `weir topics delete a.b`, is never taken as a regular expression. */
    const bool is_word = name && short_form_has_name(&t->flags);
    const struct pattern *pattern = name && !is_word && !is_literal(name) ? pattern_new(t, name) : NULL;
    bool exclude_internal = flag_given(&t->flags, "exclude-internal");

    if (is_word && topic_name_fault(SLICE(name)) == TOPIC_NAME_CHARS)
        tool_fail(t,
                  "a topic's name has only letters, digits, '.', '_' and '-'; for a regular expression, "
                  "write --topic '%s'",
                  name);
    if (t->ended || !session_begin(t))
        return false;
    const struct MetadataResponse *m = fetch_topic_metadata(t, pattern ? NULL : name, id);
    if (!m)
        return false;
    *out = (struct topics){.metadata = m};
    out->names = arena_array(&t->arena, *out->names, m->topics.n + 1);
    each (listed, m->topics) {
        struct slice topic = listed->name;
        enum err err = listed->error_code ? err_of_wire(listed->error_code) : E_OK;

        if (err == E_UNKNOWN_TOPIC_OR_PARTITION || err == E_UNKNOWN_TOPIC_ID)
            continue;
        /* A deletion is tried even so: its response names the user and the missing right, which Metadata
         * can't. */
        if (err == E_TOPIC_AUTHORIZATION_FAILED && topic.len > 0 && flag_given(&t->flags, "delete"))
            err = E_OK;
        if (err && err != E_LEADER_NOT_AVAILABLE) {
            tool_fail(t, "topic \"%.*s\": %s%s", STR(topic), err_text(err),
                      err == E_TOPIC_AUTHORIZATION_FAILED ? ": this user lacks the right DESCRIBE on it"
                                                          : "");
            return false;
        }
        if (exclude_internal && topic_is_internal(topic))
            continue;
        if (!pattern || pattern_matches(pattern, topic))
            out->names[out->n++] = topic;
    }
    qsort(out->names, (size_t)out->n, sizeof(*out->names), slice_order);
    if (t->ended || out->n > 0 || flag_given(&t->flags, "if-exists") || flag_given(&t->flags, "list"))
        return !t->ended;
    if (is_word)
        topic_report_missing(t, name);
    else if (name || id)
        tool_fail(t, "there is no topic %s \"%s\"; `weir topics --list` shows all topics",
                  name ? "called" : "with the id", name ? name : id);
    return !t->ended;
}

/* ---- --list ---- */

struct topic_size {
    int n_partitions;
    int64_t bytes;     /* of the largest replica of each partition */
    int64_t all_bytes; /* of all replicas */
    bool lacks_partition, lacks_replica;
};

static void add_partition_size(struct topic_size *size, const struct view_partition *p)
{
    int n_known = 0;

    each (replica, *p) {
        n_known += replica->size >= 0;
        (void)__builtin_add_overflow(size->all_bytes, max(replica->size, 0), &size->all_bytes);
    }
    (void)__builtin_add_overflow(size->bytes, view_partition_size(p), &size->bytes);
    size->n_partitions++;
    size->lacks_partition |= n_known == 0;
    size->lacks_replica |= n_known < p->n;
}

/* A sum that lacks a part is unknown in JSON and in plain text, so that no script takes it for the whole. */
static void add_size_field(struct tool *t, const char *key, int64_t bytes, bool lacks_part)
{
    row_optional(&t->rows, key, !lacks_part, bytes);
    if (screen_is_terminal(t) && (!lacks_part || bytes > 0))
        row_label(&t->rows, key, "%s%s", lacks_part ? "at least " : "", text_of_bytes(&t->arena, bytes));
}

static void topics_list_sizes(struct tool *t, const struct topics *topics)
{
    const bool has_units =
        screen_is_terminal(t); /* a script gets plain numbers, so the heading has the unit */
    const struct column columns[] = {
        COLUMN("TOPIC", "{topic}"),
        COLUMN("PARTITIONS", "{partitions}"),
        COLUMN(has_units ? "SIZE" : "BYTES", "{bytes|unknown}"),
        COLUMN(has_units ? "ALL-REPLICAS" : "BYTES-OF-ALL-REPLICAS", "{bytesOfAllReplicas|unknown}"),
        {0},
    };
    const struct layout layout = {.columns = columns};
    struct topic_size *sizes = arena_array(&t->arena, *sizes, topics->n + 1);
    struct view view;

    if (!view_read_replicas(t, &view))
        return;
    view_read_dirs(t, &view);
    if (view.forbidden) {
        tool_fail(t, "the sizes can't be read: this user lacks the right DESCRIBE on the cluster");
        return;
    }
    for (const struct view_partition *p = view.partitions; p < view.partitions + view.n_partitions; p++) {
        const struct slice *name =
            bsearch(&p->topic, topics->names, (size_t)topics->n, sizeof(*name), slice_order);

        if (name)
            add_partition_size(&sizes[name - topics->names], p);
    }
    rows_begin(&t->rows, NULL, &layout);
    for (int i = 0; i < topics->n; i++) {
        row_begin(&t->rows, NULL);
        row_text(&t->rows, "topic", topics->names[i]);
        row_int(&t->rows, "partitions", sizes[i].n_partitions);
        add_size_field(t, "bytes", sizes[i].bytes, sizes[i].lacks_partition);
        add_size_field(t, "bytesOfAllReplicas", sizes[i].all_bytes, sizes[i].lacks_replica);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

static void topics_list(struct tool *t)
{
    const struct layout layout = {.line = "{}\n", .empty = t->as_script ? "\n" : NULL};
    struct topics topics;

    if (!topics_find(t, &topics))
        return;
    if (flag_given(&t->flags, "sizes")) {
        topics_list_sizes(t, &topics);
        return;
    }
    rows_begin(&t->rows, NULL, &layout);
    for (int i = 0; i < topics.n; i++)
        row_text(&t->rows, NULL, topics.names[i]);
    rows_end(&t->rows);
}

/* ---- --create ---- */

static bool read_config_flags(struct tool *t, struct properties *out)
{
    const struct flag_value *list = flag_list(&t->flags, "config");

    *out = (struct properties){0};
    for (int i = 0; i < list->n; i++)
        if (!property_split(&t->arena, list->list[i], vector_add(&t->arena, out))) {
            tool_usage(t, "--config takes name=value, not \"%s\"", list->list[i]);
            return false;
        }
    tool_convert_durations(t, out);
    return true;
}

static bool add_configs_from_flags(struct tool *t, struct CreateTopicsRequest_CreatableTopic *topic)
{
    struct properties settings;

    if (!read_config_flags(t, &settings))
        return false;
    PROTO_ARRAY_NEW(&t->arena, CreateTopicsRequest_CreatableTopicConfig, topic->configs, settings.n);
    for (int i = 0; i < settings.n; i++) {
        topic->configs.v[i].name = SLICE(settings.v[i].name);
        topic->configs.v[i].value = SLICE(settings.v[i].value);
    }
    return true;
}

struct replicas {
    int32_t *v, n;
};
typedef VECTOR(struct replicas) replica_assignment; /* by partition */

/* Parses --replica-assignment, such as 1:2,2:3. Without the flag, the result is empty. */
static bool assignment_parse(struct tool *t, replica_assignment *out)
{
    const char *text = flag_text(&t->flags, "replica-assignment");
    char *rest = text ? arena_str(&t->arena, SLICE(text)) : NULL;
    char *part;

    *out = (replica_assignment){0};
    while ((part = strsep(&rest, ","))) {
        struct replicas *replicas = vector_add(&t->arena, out);

        if (!ids_parse(&t->arena, part, ':', &replicas->v, &replicas->n)) {
            tool_usage(t, "--replica-assignment takes brokers, such as 1:2,2:3, not \"%s\"", part);
            return false;
        }
    }
    return true;
}

/* Builds the request from the flags; -1 asks for the broker's default. Returns NULL after printing an
 * error. */
static struct CreateTopicsRequest *build_create_topics_request(struct tool *t)
{
    struct CreateTopicsRequest *in = session_request(t, API_CreateTopics);
    replica_assignment assignment;

    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(&t->arena, CreateTopicsRequest_CreatableTopic, in->topics, 1);
    struct CreateTopicsRequest_CreatableTopic *topic = &in->topics.v[0];
    topic->name = SLICE(flag_text(&t->flags, "topic"));
    topic->num_partitions =
        flag_given(&t->flags, "partitions") ? (int32_t)flag_number(&t->flags, "partitions") : -1;
    topic->replication_factor = flag_given(&t->flags, "replication-factor")
                                    ? (int16_t)flag_number(&t->flags, "replication-factor")
                                    : -1;
    if (!add_configs_from_flags(t, topic) || !assignment_parse(t, &assignment))
        return NULL;
    PROTO_ARRAY_NEW(&t->arena, CreateTopicsRequest_CreatableReplicaAssignment, topic->assignments,
                    assignment.n);
    for (int i = 0; i < assignment.n; i++) {
        topic->assignments.v[i].partition_index = i;
        topic->assignments.v[i].broker_ids.v = assignment.v[i].v;
        topic->assignments.v[i].broker_ids.n = assignment.v[i].n;
    }
    return in;
}

static void topics_create(struct tool *t)
{
    bool dry = flag_given(&t->flags, "dry-run");
    struct rows *r = &t->rows;

    if (!session_begin(t))
        return;
    struct CreateTopicsRequest *in = build_create_topics_request(t);
    if (!in)
        return;
    const struct CreateTopicsResponse *out = session_send(t, client_any(), API_CreateTopics, in);
    if (!out)
        return;
    each (result, out->topics) {
        bool existed =
            result->error_code == err_wire(E_TOPIC_ALREADY_EXISTS) && flag_given(&t->flags, "if-not-exists");
        char id[UUID_TEXT_LEN + 1];

        if (result->error_code && !existed) {
            tool_fail(t, "topic \"%.*s\" was not created: %s", STR(result->name),
                      tool_error_text(t, result->error_code, result->error_message));
            return;
        }
        uuid_text(result->topic_id, id);
        row_begin(r, NULL);
        row_text(r, "topic", result->name);
        row_bool(r, "created", !existed && !dry);
        row_str(r, "topicId", existed || dry ? NULL : id);
        if (!existed)
            row_print(r, dry ? "Topic {topic} can be created.\n" : "Created topic {topic}.\n");
        row_end(r);
    }
}

/* ---- --alter ---- */

static int32_t partition_count(const struct MetadataResponse *m, struct slice name)
{
    each (topic, m->topics)
        if (slice_eq(topic->name, name))
            return topic->partitions.n;
    return 0;
}

/* Raises the topics' number of partitions to --partitions. --replica-assignment lists the existing partitions
 * too, but the request takes only the new ones. Returns false after printing an error. */
static bool partitions_add(struct tool *t, const struct topics *topics)
{
    struct CreatePartitionsRequest *in = session_request(t, API_CreatePartitions);
    replica_assignment assignment;

    if (!assignment_parse(t, &assignment))
        return false;
    in->timeout_ms = TIMEOUT_MS;
    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(&t->arena, CreatePartitionsRequest_CreatePartitionsTopic, in->topics, topics->n);
    for (int i = 0; i < topics->n; i++) {
        struct CreatePartitionsRequest_CreatePartitionsTopic *topic = &in->topics.v[i];
        int32_t existing = partition_count(topics->metadata, topics->names[i]);
        const int added = max(assignment.n - existing, 0);

        topic->name = topics->names[i];
        topic->count = (int32_t)flag_number(&t->flags, "partitions");
        topic->assignments.n = -1;
        if (assignment.n == 0)
            continue;
        PROTO_ARRAY_NEW(&t->arena, CreatePartitionsRequest_CreatePartitionsAssignment, topic->assignments,
                        added);
        for (int k = 0; k < added; k++) {
            topic->assignments.v[k].broker_ids.v = assignment.v[existing + k].v;
            topic->assignments.v[k].broker_ids.n = assignment.v[existing + k].n;
        }
    }
    const struct CreatePartitionsResponse *out = session_send(t, client_any(), API_CreatePartitions, in);
    if (!out)
        return false;
    each (result, out->results)
        if (result->error_code)
            tool_fail(t, "topic \"%.*s\" didn't get more partitions: %s", STR(result->name),
                      tool_error_text(t, result->error_code, result->error_message));
    return !t->ended;
}

/* With `validate_only`, also asks whether valid settings may destroy records. */
static bool settings_set(struct tool *t, const struct topics *topics, const struct properties *settings,
                         bool validate_only)
{
    VECTOR(struct setting_change) changes = {0};

    for (int i = 0; i < topics->n; i++)
        each (setting, *settings)
            *vector_add(&t->arena, &changes) = (struct setting_change){
                SETTING_TOPIC, topics->names[i], SLICE(setting->name), SLICE(setting->value)};
    if (changes.n > 0 && !settings_change(t, changes.v, changes.n, validate_only))
        return false;
    return !validate_only || doomed_confirm_settings(t, changes.v, changes.n);
}

/* Adds partitions and changes settings. Partitions can't be taken back. So the settings are first only
 * validated, then the partitions are added, and only then do the settings change. */
static void topics_alter(struct tool *t)
{
    const bool dry = flag_given(&t->flags, "dry-run");
    const bool adds_partitions = flag_given(&t->flags, "partitions");
    struct properties settings;
    struct topics topics;

    if (!read_config_flags(t, &settings) || !topics_find(t, &topics))
        return;
    if (!settings_set(t, &topics, &settings, true))
        return;
    if (topics.n && adds_partitions && !partitions_add(t, &topics))
        return;
    if (!dry && !settings_set(t, &topics, &settings, false))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "altered", dry ? 0 : topics.n);
    row_end(&t->rows);
    if (dry)
        rows_printf(&t->rows, "%d topic%s can have %s.\n", topics.n, topics.n == 1 ? "" : "s",
                    adds_partitions ? "that many partitions" : "these settings");
}

/* ---- --delete ---- */

#define PROTECTION "deletion.protection.enable"

struct names {
    VECTOR(struct slice);
};

/* Returns the names with commas between them. */
static const char *text_of_names(struct tool *t, const struct names *names)
{
    struct bytes text = {.heap = t->heap};

    each (name, *names)
        bytes_printf(&text, "%s%.*s", name == names->v ? "" : ", ", STR(*name));
    const char *copy = arena_str(&t->arena, bytes_slice(&text));

    bytes_drop(&text);
    return copy;
}

/* Returns true if the controller is sure to refuse the topic's deletion. The controller makes exceptions for
 * weir's own topics, and for a topic that is being restored (metadata/decide/delete.c). */
static bool is_protected(const struct DescribeConfigsResponse_DescribeConfigsResult *topic)
{
    bool has_protection = false;

    if (slice_starts_with(topic->resource_name, "weir-check-") ||
        slice_starts_with(topic->resource_name, "_weir-sql-"))
        return false;
    each (setting, topic->configs) {
        if (slice_is(setting->name, "restore.point") && setting->value.len > 0)
            return false;
        has_protection |= slice_is(setting->name, PROTECTION) && slice_is_true(setting->value);
    }
    return has_protection;
}

/* Returns the protected ones of the topics, sorted. A topic whose settings can't be read isn't among them. */
static struct names find_protected(struct tool *t, const struct topics *topics)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);
    struct slice keys[] = {SLICE(PROTECTION), SLICE("restore.point")};
    struct names found = {0};

    PROTO_ARRAY_NEW(&t->arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, topics->n);
    for (int i = 0; i < topics->n; i++)
        in->resources.v[i] = (typeof(*in->resources.v)){SETTING_TOPIC, topics->names[i], {keys, 2}};
    const struct client_call *call = session_try(t, client_any(), API_DescribeConfigs, in);

    if (call->err)
        return found;
    each (topic, ((const struct DescribeConfigsResponse *)call->out)->results)
        if (is_protected(topic))
            *vector_add(&t->arena, &found) = topic->resource_name;
    if (found.n > 0)
        qsort(found.v, (size_t)found.n, sizeof(*found.v), slice_order);
    return found;
}

static bool has_name(const struct names *sorted, struct slice name)
{
    return sorted->n > 0 && bsearch(&name, sorted->v, (size_t)sorted->n, sizeof(name), slice_order);
}

/* Returns true if a person will read what the deletion would do, before anything is deleted. */
static bool is_previewed(const struct tool *t)
{
    return flag_given(&t->flags, "dry-run") || (screen_is_terminal(t) && !flag_given(&t->flags, "yes"));
}

static bool confirm_deletion(struct tool *t, const struct names *doomed, const struct names *spared)
{
    if (spared->n > 0)
        screen_print_wrapped(
            t, arena_printf(&t->arena, "Protected, and so not deleted: %s", text_of_names(t, spared)));
    if (doomed->n == 1)
        return screen_confirm(t, CONFIRM_AT_TERMINAL, "1 topic will be deleted with all records: %.*s",
                              STR(doomed->v[0]));
    /* The question has no room for many names. */
    if (is_previewed(t))
        screen_print_wrapped(t, arena_printf(&t->arena, "To be deleted: %s", text_of_names(t, doomed)));
    return screen_confirm(t, CONFIRM_AT_TERMINAL, "%d topics will be deleted with all records.", doomed->n);
}

/* Returns the topics that were deleted, sorted, after printing an error for each of the others. */
static struct names send_deletion(struct tool *t, const struct names *doomed)
{
    struct DeleteTopicsRequest *in = session_request(t, API_DeleteTopics);
    struct names deleted = {0};

    in->timeout_ms = TIMEOUT_MS;
    PROTO_ARRAY_NEW(&t->arena, DeleteTopicsRequest_DeleteTopicState, in->topics, doomed->n);
    for (int i = 0; i < doomed->n; i++)
        in->topics.v[i].name = doomed->v[i];
    const struct DeleteTopicsResponse *out = session_send(t, client_any(), API_DeleteTopics, in);
    if (!out)
        return deleted;
    each (result, out->responses) {
        if (result->error_code)
            tool_fail(t, "topic \"%.*s\" was not deleted: %s", STR(result->name),
                      tool_error_text(t, result->error_code, result->error_message));
        else
            *vector_add(&t->arena, &deleted) = result->name;
    }
    if (deleted.n > 0)
        qsort(deleted.v, (size_t)deleted.n, sizeof(*deleted.v), slice_order);
    return deleted;
}

/* Says whether the cluster has kept the deleted topics. Says nothing if the cluster doesn't tell this user. */
static void print_way_back(struct tool *t, const struct MetadataResponse *before, const struct names *deleted)
{
    const struct UndeleteTopicRequest in = {.action = UNDELETE_DESCRIBE,
                                            .name = deleted->n == 1 ? deleted->v[0] : SLICE_NULL};
    const struct client_call *call = session_try(t, client_any(), API_UndeleteTopic, &in);
    const struct UndeleteTopicResponse *kept = call->out;
    bool is_any_kept = false;

    if (call->err || kept->error_code)
        return;
    /* An earlier topic may have had the same name, so the ids must agree. */
    each (topic, before->topics)
        if (has_name(deleted, topic->name))
            each (entry, kept->topics)
                is_any_kept |= uuid_eq(entry->topic_id, topic->topic_id);
    if (is_any_kept)
        rows_printf(&t->rows, "If that was a mistake, `weir topics undelete %.*s` may still bring it back.\n",
                    STR(deleted->n == 1 ? deleted->v[0] : SLICE("NAME")));
    else
        rows_printf(&t->rows, "The cluster has kept nothing to undelete; see deleted.topic.retention.ms.\n");
}

static void topics_delete(struct tool *t)
{
    struct names doomed = {0}, spared = {0}, deleted = {0};
    struct topics topics;

    if (!topics_find(t, &topics))
        return;
    /* A topic that the preview calls protected stays out of the request, in case it loses its protection. */
    if (topics.n > 0 && is_previewed(t))
        spared = find_protected(t, &topics);
    for (int i = 0; i < topics.n; i++)
        if (!has_name(&spared, topics.names[i]))
            *vector_add(&t->arena, &doomed) = topics.names[i];
    const bool is_final = doomed_show_topics(t, doomed.v, doomed.n);

    if (doomed.n > 0 && !confirm_deletion(t, &doomed, &spared))
        return;
    if (doomed.n > 0)
        deleted = send_deletion(t, &doomed);
    each_value (name, spared)
        tool_fail(t,
                  "topic \"%.*s\" was not deleted, because it is protected. To lift the protection, run "
                  "`weir configs --alter --topic %.*s --add-config " PROTECTION "=false`.",
                  STR(name), STR(name));
    if (t->ended && deleted.n > 0 && !t->as_script)
        tool_warn(t, "%d other topic%s deleted: %s", deleted.n, deleted.n == 1 ? " was" : "s were",
                  text_of_names(t, &deleted));
    if (!t->ended) {
        row_begin(&t->rows, NULL);
        row_int(&t->rows, "deleted", deleted.n);
        row_end(&t->rows);
    }
    if (deleted.n > 0 && !is_final && screen_is_terminal(t))
        print_way_back(t, topics.metadata, &deleted);
}

/* ---- Arguments ---- */

enum { CREATE = 1, LIST = 2, DESCRIBE = 4, ALTER = 8, DELETE = 16 };

static const struct {
    const char *name;
    int actions; /* the actions that accept the flag */
} flag_actions[] = {
    {"partitions", CREATE | ALTER},
    {"replication-factor", CREATE},
    {"replica-assignment", CREATE | ALTER},
    {"config", CREATE | ALTER},
    {"if-not-exists", CREATE},
    {"if-exists", DESCRIBE | ALTER | DELETE},
    {"dry-run", CREATE | ALTER | DELETE},
    {"topic-id", DESCRIBE},
    {"sizes", LIST},
    {"exclude-internal", LIST | DESCRIBE},
    {"under-replicated-partitions", DESCRIBE},
    {"unavailable-partitions", DESCRIBE},
    {"under-min-isr-partitions", DESCRIBE},
    {"at-min-isr-partitions", DESCRIBE},
    {"topics-with-overrides", DESCRIBE},
};

/* The flag of the action 1 << i is actions[i]. */
static const char *const actions[] = {"create", "list", "describe", "alter", "delete"};

/* Returns the action, after checking that the other flags suit it. Returns 0 after printing an error. */
static int action_from_flags(struct tool *t)
{
    int action = 0;
    int n = 0;

    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (flag_given(&t->flags, actions[i])) {
            action = 1 << i;
            n++;
        }
    if (n != 1) {
        tool_usage(t, "topics takes one of --create, --list, --describe, --alter, --delete");
        return 0;
    }
    for (size_t i = 0; i < sizeof(flag_actions) / sizeof(flag_actions[0]); i++)
        if (flag_given(&t->flags, flag_actions[i].name) && !(flag_actions[i].actions & action))
            tool_usage(t, "--%s can't be combined with --%s", flag_actions[i].name,
                       actions[__builtin_ctz((unsigned)action)]);
    if ((action & (CREATE | ALTER | DELETE)) && !flag_given(&t->flags, "topic"))
        tool_usage(t, "--topic NAME is missing");
    if (action == ALTER && t->as_script && flag_given(&t->flags, "config"))
        tool_usage(t, "--config can't be combined with --alter, as in Kafka: use `weir topics alter`, or "
                      "kafka-configs.sh");
    if (action == ALTER && !flag_given(&t->flags, "partitions") &&
        (!flag_given(&t->flags, "config") || flag_given(&t->flags, "replica-assignment")))
        tool_usage(
            t,
            "--alter needs the new number of partitions, --partitions N, or a setting, --config NAME=VALUE");
    if (flag_given(&t->flags, "partitions") && flag_number(&t->flags, "partitions") < 1)
        tool_usage(t, "--partitions must be at least 1");
    if (flag_given(&t->flags, "replication-factor") &&
        (flag_number(&t->flags, "replication-factor") < 1 ||
         flag_number(&t->flags, "replication-factor") > INT16_MAX))
        tool_usage(t, "--replication-factor takes a number from 1 to 32767");
    if (action == CREATE && flag_given(&t->flags, "replica-assignment") &&
        (flag_given(&t->flags, "partitions") || flag_given(&t->flags, "replication-factor")))
        tool_usage(t, "--replica-assignment can't be combined with --partitions and --replication-factor");
    return t->ended ? 0 : action;
}

void cmd_topics(struct tool *t)
{
    switch (action_from_flags(t)) {
    case CREATE:
        topics_create(t);
        break;
    case LIST:
        topics_list(t);
        break;
    case DESCRIBE:
        topics_describe(t);
        break;
    case ALTER:
        topics_alter(t);
        break;
    case DELETE:
        topics_delete(t);
        break;
    }
}
