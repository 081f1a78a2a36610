#include "base/fairness/growth.h"
#include "broker/services/group/group_internal.h"
#include "proto/bigend.h"
#include "proto/order.h"
#include "proto/records/ConsumerGroupRegularExpression.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include <stdlib.h>

/* Sets of topic names, and subscriptions by regular expression. A member's heartbeat finds the topics that
 * match its expression, among those that its client may describe. The result is stored in the group's
 * records, and counts for all members with the same expression. */

enum { RESOLVE_AGAIN_MS = 10000 /* new topics are matched no more often than this */ };

/* ---- Names ---- */

bool topic_names_has(const struct names *names, struct slice name)
{
    return names->n > 0 && bsearch(&name, names->v, (size_t)names->n, sizeof(name), compare_slices) != NULL;
}

static size_t topic_names_size(const struct names *names)
{
    size_t size = (size_t)names->n * sizeof(names->v[0]);

    each_value (name, *names)
        size += name.len;
    return size;
}

/* Sorts the names and drops duplicates. Names from a record are nearly always sorted already. */
static void names_normalize(struct names *names)
{
    struct slice *v = names->v;
    const int32_t n = names->n;
    int32_t ordered = 1;

    while (ordered < n && slice_cmp(v[ordered - 1], v[ordered]) < 0)
        ordered++;
    if (ordered >= n)
        return;
    qsort(v, (size_t)n, sizeof(v[0]), compare_slices);
    names->n = 1;
    for (int32_t i = 1; i < n; i++)
        if (!slice_eq(v[names->n - 1], v[i]))
            v[names->n++] = v[i];
}

/* The copy must be sorted again, because Kafka's records have the names in UTF-16 order. */
struct names topic_names_copy(struct heap *heap, const struct slice *v, int32_t n)
{
    const struct names from = {(struct slice *)v, n};
    struct names to = {heap_alloc(heap, topic_names_size(&from)), n};
    uint8_t *text = (uint8_t *)(to.v + n);

    for (int32_t i = 0; i < n; i++) {
        to.v[i] = slice_of(memcpy(text, v[i].p, v[i].len), v[i].len);
        text += v[i].len;
    }
    names_normalize(&to);
    return to;
}

struct names topic_names_sorted(struct arena *a, const struct slice *v, int32_t n)
{
    struct names to = {.v = arena_array(a, struct slice, n), .n = n};

    for (int32_t i = 0; i < n; i++) /* v may be NULL if n is 0 */
        to.v[i] = v[i];
    names_normalize(&to);
    return to;
}

bool topic_names_same(const struct names *a, const struct names *b)
{
    if (a->n != b->n)
        return false;
    if (a->v == b->v) /* members with the same subscription share one list */
        return true;
    for (int32_t i = 0; i < a->n; i++)
        if (!slice_eq(a->v[i], b->v[i]))
            return false;
    return true;
}

struct names topic_names_union(struct arena *a, const struct names *x, const struct names *y)
{
    struct names all = {0};

    if (x->n == 0 || y->n == 0)
        return x->n > 0 ? *x : *y;
    all.v = arena_array(a, all.v[0], x->n + y->n);
    int32_t i = 0;
    int32_t j = 0;
    while (i < x->n && j < y->n) {
        const int order = slice_cmp(x->v[i], y->v[j]);

        all.v[all.n++] = order <= 0 ? x->v[i] : y->v[j];
        if (order <= 0)
            i++;
        if (order >= 0)
            j++;
    }
    while (i < x->n)
        all.v[all.n++] = x->v[i++];
    while (j < y->n)
        all.v[all.n++] = y->v[j++];
    return all;
}

struct slice topic_names_key(struct arena *a, const struct names *names)
{
    size_t len = 0;

    each_value (name, *names)
        len += sizeof(uint32_t) + name.len;
    uint8_t *key = arena_alloc(a, len + 1); /* not NULL, even without names */
    uint8_t *at = key;
    each_value (name, *names) {
        put_be32(at, (uint32_t)name.len);
        memcpy(at + sizeof(uint32_t), name.p, name.len);
        at += sizeof(uint32_t) + name.len;
    }
    return slice_of(key, len);
}

/* ---- Subscribers of a regular expression ---- */

void subscribers_add(struct modern_group *mg, struct modern_member *m)
{
    struct subscribers *all = map_get(&mg->subscribers, m->regex);

    if (m->regex.len == 0)
        return;
    if (!all) {
        all = heap_alloc(mg->heap, sizeof(*all) + m->regex.len);
        all->regex = slice_of(memcpy(all->text, m->regex.p, m->regex.len), m->regex.len);
        list_init(&all->members);
        (void)map_put(&mg->subscribers, all->regex, all);
    }
    list_add(&all->members, &m->by_regex);
    all->n++;
}

void subscribers_remove(struct modern_group *mg, struct modern_member *m)
{
    struct subscribers *all = map_get(&mg->subscribers, m->regex);

    if (!all)
        return;
    list_remove(&m->by_regex);
    if (--all->n == 0)
        heap_free(mg->heap, map_remove(&mg->subscribers, m->regex));
}

static uint32_t subscribers_count(const struct modern_group *mg, struct slice regex)
{
    const struct subscribers *all = map_get(&mg->subscribers, regex);

    return all ? all->n : 0;
}

/* ---- Patterns ---- */

/* Adds the record of the topics that match `regex`, or its tombstone if `topics` is NULL. The record names
 * the metadata offset at which the topics were found. If the search began with an `earlier` image, the record
 * gets a lower offset than the current one, so that the result counts as stale. */
static void record_pattern(struct step *s, struct slice group, struct slice regex, const struct names *topics,
                           bool earlier)
{
    struct ConsumerGroupRegularExpressionKey key = {.group_id = group, .regular_expression = regex};
    struct ConsumerGroupRegularExpressionValue value;

    if (!topics) {
        group_record_add(s, CONSUMER_PATTERN_RECORD, &key, 0, NULL);
        return;
    }
    value = (struct ConsumerGroupRegularExpressionValue){.topics = {topics->v, topics->n},
                                                         .version = s->gs->image->offset - earlier,
                                                         .timestamp = s->now.wall_ms};
    group_record_add(s, CONSUMER_PATTERN_RECORD, &key, 0, &value);
}

/* Returns true if an expression must be matched against the topics: it has no result yet (p == NULL), topics
 * were created or deleted, or the refresh interval has passed, in which ACLs may have changed. */
static bool is_resolution_due(const struct groups *gs, const struct pattern *p, struct step_time now)
{
    if (!p)
        return true;
    const int64_t age_ms = now.wall_ms - p->resolved_ms;
    if (p->topic_sets != gs->topic_sets && age_ms >= RESOLVE_AGAIN_MS)
        return true;
    return age_ms >= gs->config.regex_refresh_ms;
}

struct slice groups_regex_due(const struct groups *gs, const struct step_request *r, struct step_time now)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;

    if (r->api != API_ConsumerGroupHeartbeat || in->member_epoch < 0)
        return SLICE_NULL;
    const struct modern_group *mg = consumer_group_of(group_find(gs, in->group_id));
    const struct modern_member *m = mg ? map_get(&mg->members, in->member_id) : NULL;
    const bool keeps_regex = m && !in->subscribed_topic_regex.p; /* a heartbeat omits what hasn't changed */
    const struct slice regex = keeps_regex ? m->regex : in->subscribed_topic_regex;

    if (regex.len == 0)
        return SLICE_NULL;
    const struct pattern *p = mg ? map_get(&mg->patterns, regex) : NULL;
    return is_resolution_due(gs, p, now) ? regex : SLICE_NULL;
}

/* Returns an upper bound on the topic lists of an expression's subscribers. Members that also name the same
 * topics share a list. */
static size_t count_subscriber_lists(const struct modern_group *mg, struct slice regex)
{
    const struct subscribers *all = map_get(&mg->subscribers, regex);
    const struct modern_member *last = NULL;
    size_t n = 0;

    if (all)
        list_each (it, &all->members) {
            const struct modern_member *m = container_of(it, struct modern_member, by_regex);

            n += !last || !topic_names_same(&last->own, &m->own);
            last = m;
        }
    return n;
}

/* True if the group stays within its limits when `found` replaces the expression's old matches in p, which
 * may be NULL. */
static bool has_capacity(const struct step *s, struct slice group, const struct modern_group *mg,
                         struct slice regex, const struct pattern *p, const struct names *found)
{
    const struct names *had = p ? &p->topics : &(const struct names){0};
    size_t lists = count_subscriber_lists(mg, regex);

    if (group_may_grow(s, group_find(s->gs, group),
                       lists * growth_between(topic_names_size(had), topic_names_size(found))) &&
        limits_allow_topics(mg, lists * growth_between(topic_names_weight(had), topic_names_weight(found)),
                            subscribers_count(mg, regex) * growth_between((size_t)had->n, (size_t)found->n)))
        return true;
    s->fx->no_memory_for = group;
    return false;
}

/* Matches `regex` against the topics. `p` is the expression's result so far, or NULL. Returns the matching
 * topics if they have changed, and adds their record. Returns NULL if they are the same, or if the search
 * hasn't finished. */
static const struct names *refresh_matches(struct step *s, struct slice group, const struct modern_group *mg,
                                           const struct step_request *r, struct slice regex,
                                           struct pattern *p)
{
    const struct group_config *c = &s->gs->config;
    struct arena *a = &s->fx->arena;
    struct names matches;
    const enum err err = c->topics_matching(c->arg, s->gs->image, regex, r, a, &matches.v, &matches.n);

    if (err == E_PENDING)
        return NULL;
    if (err) /* keep the old matches, so that not every heartbeat retries */
        matches = p ? p->topics : (struct names){0};
    struct names *found = arena_alloc(a, sizeof(*found));
    *found = topic_names_sorted(a, matches.v, matches.n);
    if (mg && !has_capacity(s, group, mg, regex, p, found)) /* too many topics: keep the old matches, too */
        *found = p ? p->topics : (struct names){.v = found->v};
    if (p && topic_names_same(found, &p->topics)) {
        /* No record is needed. A search that began with an earlier image leaves the result stale. */
        p->topic_sets = s->gs->topic_sets - r->matched_earlier;
        p->resolved_ms = s->now.wall_ms;
        return NULL;
    }
    record_pattern(s, group, regex, found, r->matched_earlier);
    return found;
}

const struct names *pattern_resolve(struct step *s, struct slice group, const struct modern_group *mg,
                                    const struct step_request *r, struct modern_member *m)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    const bool can_match = m->regex.len > 0 && s->gs->config.topics_matching && s->gs->image;
    const bool sends_subscription = in->subscribed_topic_names.n >= 0 || in->subscribed_topic_regex.p;
    struct pattern *p = mg && m->regex.len > 0 ? map_get(&mg->patterns, m->regex) : NULL;
    const struct names *found = NULL;

    if (can_match && is_resolution_due(s->gs, p, s->now))
        found = refresh_matches(s, group, mg, r, m->regex, p);
    if (found)
        m->topics = topic_names_union(&s->fx->arena, &m->own, found);
    else if (sends_subscription && p)
        m->topics = topic_names_union(&s->fx->arena, &m->own, &p->topics);
    else if (sends_subscription)
        m->topics = m->own;
    return found;
}

static void adjust_pattern_users(const struct modern_group *mg, const struct modern_member *m, int by)
{
    struct pattern *p = map_get(&mg->patterns, m->regex);

    if (p)
        p->users += by;
}

void patterns_record_unused(struct step *s, struct slice group, const struct modern_group *mg,
                            struct modern_member *const *gone, int32_t n, const struct modern_member *m)
{
    if (!mg || mg->patterns.count == 0)
        return;
    map_each (struct pattern, p, &mg->patterns)
        p->users = (int32_t)subscribers_count(mg, p->regex);
    for (int32_t i = 0; i < n; i++)
        adjust_pattern_users(mg, gone[i], -1);
    if (m)
        adjust_pattern_users(mg, m, 1);
    map_each (struct pattern, p, &mg->patterns)
        if (p->users == 0)
            record_pattern(s, group, p->regex, NULL, false);
}

void patterns_replay(struct groups *gs, struct modern_group *mg, struct slice regex,
                     const struct ConsumerGroupRegularExpressionValue *v)
{
    struct pattern *p = map_remove(&mg->patterns, regex);
    struct subscribers *all = map_get(&mg->subscribers, regex);
    const struct modern_member *last = NULL;

    if (v) {
        struct pattern *new = heap_alloc(mg->heap, sizeof(*new) + regex.len);
        new->regex = slice_of(memcpy(new->text, regex.p, regex.len), regex.len);
        new->topics = topic_names_copy(mg->heap, v->topics.v, v->topics.n);
        new->resolved_ms = stored_time(v->timestamp);
        /* A result from the log may predate the newest topic. Mark it as stale, so that a heartbeat resolves
         * it again. */
        const bool is_current = gs->image && v->version == gs->image->offset;
        new->topic_sets = is_current ? gs->topic_sets : gs->topic_sets - 1;
        (void)map_put(&mg->patterns, new->regex, new);
        if (all)
            list_each (it, &all->members) {
                struct modern_member *m = container_of(it, struct modern_member, by_regex);

                consumer_refresh_topics(gs, mg, m, last);
                last = m;
            }
    }
    if (p) {
        heap_free(mg->heap, p->topics.v);
        heap_free(mg->heap, p);
    }
}
