/* Decides DeleteTopics with Kafka's rules and messages. */
#include "base/check.h"
#include "base/text/text.h"
#include "metadata/decide/decide.h"
#include "metadata/mentions.h"
#include "proto/restore_codes.h"
#include "proto/schema/DeleteTopics.h"
#include <stdlib.h>

#define SETTING_PROTECTION "deletion.protection.enable"

enum { DISABLED_SINCE = 3 }; /* the first version whose clients know TOPIC_DELETION_DISABLED */
enum { STRICT_SINCE = 5 };   /* the first version whose clients know THROTTLING_QUOTA_EXCEEDED */
/* Counting or handling this many entries of the request costs as much as one record. */
enum { COUNTED_PER_COST = 16, HANDLED_PER_COST = 8 };

/* The decision's progress. The request's entries are its `topics`, which have a name or an id, and then its
 * `topic_names`, which old versions use. */
struct delete_state {
    /* How often the request has each name and each id. A count is negated once the result for that name or id
     * is in the response, so that duplicates get only one result. */
    struct mentions names;
    struct mentions ids;
    int counted; /* entries that are counted in `names` and `ids` */
    int at;      /* the next entry to handle */
};

/* Returns true for the topics that weir's own commands create and delete by themselves: the test topic of
 * `weir check`, and the state of SQL queries. SQL's catalog is never deleted that way. */
static bool is_working_topic(struct slice name)
{
    const size_t tail = min(name.len, strlen("-catalog"));
    const bool is_catalog = slice_is(slice_of(name.p + name.len - tail, tail), "-catalog");

    return slice_starts_with(name, "weir-check-") || (slice_starts_with(name, "_weir-sql-") && !is_catalog);
}

struct api_error check_deletion_protection(const struct image *tip, struct ctl_out *o,
                                           const struct image_topic *t)
{
    const bool is_by_default = !image_config(tip, CONFIG_TOPIC, t->name, SETTING_PROTECTION).p;
    /* No client has written to a topic that a restore is still filling, and deleting such a topic is the way
     * to give the restore up. */
    const bool is_being_restored = image_config(tip, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT).len > 0;

    if (is_being_restored || (is_by_default && is_working_topic(t->name)))
        return API_OK;
    if (!slice_is_true(topic_setting(tip, o->rules, t->name, SETTING_PROTECTION)))
        return API_OK;
    return api_error(o, E_TOPIC_DELETION_DISABLED,
                     "Topic %.*s is protected by %s " SETTING_PROTECTION ". To lift the protection, run "
                     "`weir configs --alter --topic %.*s --add-config " SETTING_PROTECTION "=false`.",
                     STR(t->name), is_by_default ? "the cluster's default for" : "its setting", STR(t->name));
}

/* Replaces TOPIC_DELETION_DISABLED with `older` if the request's version doesn't know that error. */
static struct api_error for_version(const struct ctl_out *o, struct api_error e, enum err older)
{
    if (e.err == E_TOPIC_DELETION_DISABLED && o->version < DISABLED_SINCE)
        e.err = older;
    return e;
}

static void add_delete_result(struct DeleteTopicsResponse *resp, struct slice name, struct uuid id,
                              struct api_error e)
{
    struct DeleteTopicsResponse_DeletableTopicResult *result = &resp->responses.v[resp->responses.n++];

    result->name = name;
    result->topic_id = id;
    api_error_set(e, &result->error_code, &result->error_message);
}

/* Writes the record that removes the topic, unless the topic is protected or the client's quota is used up.
 * Adds the result to the response. */
static void delete_topic(const struct image *tip, const struct image_topic *t,
                         struct DeleteTopicsResponse *resp, struct ctl_out *o)
{
    struct api_error e = for_version(o, check_deletion_protection(tip, o, t), E_POLICY_VIOLATION);

    if (!e.err)
        e = spend_mutations(o, STRICT_SINCE, t->partitions.count);
    if (!e.err)
        emit_topic_removal(tip, o, t);
    add_delete_result(resp, arena_copy(o->arena, t->name), t->id, e);
}

static bool is_named_once(const struct delete_state *s, struct slice name)
{
    const int *count = mentions_find_count(&s->names, name);

    return count && abs(*count) == 1;
}

/* Handles an entry that has a topic's id. If the request also has that topic's name once, the topic isn't
 * deleted, and delete_by_name() reports the error. */
static void delete_by_id(const struct image *tip, const struct uuid *id, struct delete_state *s,
                         struct DeleteTopicsResponse *resp, struct ctl_out *o)
{
    int *count = mentions_find_count(&s->ids, slice_of(id->b, sizeof(id->b)));
    const struct image_topic *t = image_topic_by_id(tip, *id);

    if (*count < 0) /* an earlier entry with this id has got the result */
        return;
    if (*count > 1)
        add_delete_result(resp, SLICE_NULL, *id, api_error(o, E_INVALID_REQUEST, "Duplicate topic id."));
    else if (!t)
        add_delete_result(resp, SLICE_NULL, *id, api_error_plain(E_UNKNOWN_TOPIC_ID));
    else if (!is_named_once(s, t->name))
        delete_topic(tip, t, resp, o);
    *count = -*count;
}

/* Handles an entry that has a topic's name. As in Kafka, a topic that the request has twice, by name or by
 * id, isn't deleted. */
static void delete_by_name(const struct image *tip, struct slice name, struct delete_state *s,
                           struct DeleteTopicsResponse *resp, struct ctl_out *o)
{
    const struct uuid zero = {{0}};
    int *count = mentions_find_count(&s->names, name);
    const struct image_topic *t = image_topic_by_name(tip, name);

    if (*count < 0) /* an earlier entry with this name has got the result */
        return;
    if (*count > 1)
        add_delete_result(resp, name, zero, api_error(o, E_INVALID_REQUEST, "Duplicate topic name."));
    else if (!t)
        add_delete_result(resp, name, zero, api_error_plain(E_UNKNOWN_TOPIC_OR_PARTITION));
    else if (mentions_find_count(&s->ids, slice_of(t->id.b, sizeof(t->id.b))))
        add_delete_result(resp, name, t->id,
                          api_error(o, E_INVALID_REQUEST,
                                    "The provided topic name maps to an ID that was already supplied."));
    else
        delete_topic(tip, t, resp, o);
    *count = -*count;
}

static void refuse_all(const struct DeleteTopicsRequest *req, struct DeleteTopicsResponse *resp,
                       struct api_error e)
{
    each (topic, req->topics)
        add_delete_result(resp, topic->name, topic->topic_id, e);
    each_value (topic_name, req->topic_names)
        add_delete_result(resp, topic_name, (struct uuid){{0}}, e);
}

/* Returns why an entry is refused, or NULL if the entry has either a name or an id, as it must. */
static const char *naming_error(const struct DeleteTopicsRequest_DeleteTopicState *t)
{
    bool has_id = !uuid_is_zero(t->topic_id);

    if (!t->name.p && !has_id)
        return "Neither topic name nor id were specified.";
    return t->name.p && has_id ? "You may not specify both topic name and topic id." : NULL;
}

static void delete_by_name_or_id(const struct image *tip,
                                 const struct DeleteTopicsRequest_DeleteTopicState *t, struct delete_state *s,
                                 struct DeleteTopicsResponse *resp, struct ctl_out *o)
{
    const char *why = naming_error(t);

    if (why)
        add_delete_result(resp, t->name, t->topic_id, api_error(o, E_INVALID_REQUEST, "%s", why));
    else if (t->name.p)
        delete_by_name(tip, t->name, s, resp, o);
    else
        delete_by_id(tip, &t->topic_id, s, resp, o);
}

static struct delete_state *delete_begin(const struct DeleteTopicsRequest *req,
                                         struct DeleteTopicsResponse *resp, struct ctl_out *o)
{
    struct delete_state *s = o->state = arena_alloc(o->arena, sizeof(*s));
    int n = req->topics.n + req->topic_names.n;

    mentions_init(&s->names, o->arena, ctl_random(o), n);
    mentions_init(&s->ids, o->arena, ctl_random(o), req->topics.n);
    PROTO_ARRAY_NEW(o->arena, DeleteTopicsResponse_DeletableTopicResult, resp->responses, n);
    resp->responses.n = 0;
    return s;
}

/* Continues to count how often the request has each name and each id. Returns true when all entries are
 * counted. */
static bool count_topic_mentions(const struct DeleteTopicsRequest *req, struct delete_state *s,
                                 struct ctl_out *o)
{
    const int n = req->topics.n + req->topic_names.n;

    for (; s->counted < n && !ctl_pause(o); s->counted++) {
        o->cost += s->counted % COUNTED_PER_COST == 0;
        if (s->counted >= req->topics.n) {
            mentions_add(&s->names, req->topic_names.v[s->counted - req->topics.n]);
            continue;
        }
        const struct DeleteTopicsRequest_DeleteTopicState *t = &req->topics.v[s->counted];

        if (naming_error(t))
            continue;
        if (t->name.p)
            mentions_add(&s->names, t->name);
        else
            mentions_add(&s->ids, slice_of(t->topic_id.b, sizeof(t->topic_id.b)));
    }
    return s->counted == n;
}

void decide_delete_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct DeleteTopicsRequest *req = in;
    struct DeleteTopicsResponse *resp = out;
    struct delete_state *s = o->state;
    const int n = req->topics.n;

    if (!s)
        s = delete_begin(req, resp, o);
    if (!o->rules->delete_topics) {
        const struct api_error e = api_error(
            o, E_TOPIC_DELETION_DISABLED, "No topic can be deleted, because delete.topic.enable is false.");

        refuse_all(req, resp, for_version(o, e, E_INVALID_REQUEST));
        return;
    }
    /* All entries are counted first, because a duplicate also keeps the first entry from being deleted. */
    if (!count_topic_mentions(req, s, o))
        return;
    for (; s->at < n + req->topic_names.n && !ctl_pause(o); s->at++) {
        o->cost += s->at % HANDLED_PER_COST == 0;
        if (s->at < n)
            delete_by_name_or_id(tip, &req->topics.v[s->at], s, resp, o);
        else
            delete_by_name(tip, req->topic_names.v[s->at - n], s, resp, o);
    }
    resp->throttle_time_ms = mutations_delay_ms(o);
}
