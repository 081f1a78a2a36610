#include "broker/control/controller/decision_events.h"
#include "base/fairness/account.h"
#include "base/reason.h"
#include "base/text/ip.h"
#include "broker/events/events.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/record_text.h"
#include "net/client_log.h"
#include <stdio.h>

enum { KEY_MAX = EVENT_TEXT_BYTES };
/* find_line() looks only at this many of the newest lines. The records of one line are adjacent, except that
 * changes of ISRs alternate between a few brokers. */
enum { LINES_SEARCHED = 64 };

struct line {
    struct event event;
    struct event_topics topics;
    const char *key;    /* later records with the same key add to this line */
    int32_t partitions; /* how many partitions the line's change has created */
    bool is_new_topic;
};

/* The lines of one decision. */
struct told_decision {
    struct list link;
    struct arena arena;
    int64_t last_offset;
    VECTOR(struct line) lines;
    bool has_more;           /* true if the decision needed more than DECISION_LINES_MAX lines */
    const char *broker_news; /* what the decision says has happened to a broker, or NULL */
    bool is_broker_down;
    bool is_news_minor;              /* The news gets a line only if leaders have changed with it. */
    int64_t new_leaders, leaderless; /* how many partitions got a new leader, or lost their leader */
    struct event_topics topics;      /* the topics of those partitions */
};

/* One record on its way into a decision's lines. */
struct telling {
    struct decision_events *all;
    const struct ctl_request *request;
    const struct image *before;
};

static bool is_of_user(const struct ctl_request *r)
{
    return r->of_client;
}

static struct told_decision *current(const struct telling *t)
{
    struct decision_events *d = t->all;

    if (!d->current) {
        d->current = heap_alloc(d->node->heap, sizeof(*d->current));
        arena_init(&d->current->arena, d->node->heap, SIZE_MAX);
    }
    return d->current;
}

/* Returns the line with this text, which is added if it is new. Returns NULL if the decision has too many
 * lines. */
__attribute__((format(printf, 3, 4))) static struct line *find_line(const struct telling *t, const char *kind,
                                                                    const char *format, ...)
{
    struct told_decision *d = current(t);
    char text[KEY_MAX];

    FORMAT_ARGUMENTS(text, format);
    for (int i = d->lines.n - 1; i >= 0 && i >= d->lines.n - LINES_SEARCHED; i--)
        if (strcmp(d->lines.v[i].key, text) == 0)
            return &d->lines.v[i];
    if (d->lines.n == DECISION_LINES_MAX) {
        d->has_more = true;
        return NULL;
    }
    struct line *l = vector_add(&d->arena, &d->lines);
    l->event.kind = kind;
    l->event.text = l->key = arena_str(&d->arena, SLICE(text));
    return l;
}

/* ---- brokers ---- */

static void tell_broker(const struct telling *t, int32_t id, const char *news, bool is_minor)
{
    struct told_decision *d = current(t);

    d->broker_news = arena_printf(&d->arena, "broker %d %s", id, news);
    d->is_news_minor = is_minor;
}

/* In the record, `fenced` is positive if the broker is being fenced, and negative if it is being unfenced. */
static void tell_broker_change(const struct telling *t, const struct record_broker_change *c)
{
    const struct image_broker *b = image_broker(t->before, c->id);

    if (c->fenced < 0) {
        tell_broker(t, c->id, "serves clients", false);
    } else if (c->fenced > 0 && b && b->reg.in_controlled_shutdown) {
        tell_broker(t, c->id, "has shut down", true);
    } else if (c->fenced > 0 && t->request->cause) {
        tell_broker(t, c->id, arena_printf(&current(t)->arena, "is down (%s)", t->request->cause), false);
        current(t)->is_broker_down = true;
    } else if (c->fenced > 0 || c->in_controlled_shutdown) {
        tell_broker(t, c->id, "shuts down", false);
    }
}

/* Tells of a new broker or a restart. A broker that is killed and started again at once may register before
 * it has been fenced, and then this is the only sign of its crash. */
static void tell_registration(const struct telling *t, const struct record_register_broker *r)
{
    const struct image_broker *old = image_broker(t->before, r->id);

    if (!old) {
        tell_broker(t, r->id, "joins the cluster", false);
    } else if (!uuid_eq(old->reg.incarnation, r->incarnation)) {
        tell_broker(t, r->id, old->reg.fenced ? "has started again" : "has started again, without a shutdown",
                    old->reg.fenced);
        current(t)->is_broker_down = !old->reg.fenced;
    }
}

static const char *broker_text(struct told_decision *d)
{
    const char *text = d->broker_news;

    if (d->new_leaders > 0)
        text =
            arena_printf(&d->arena, "%s; %" PRId64 " %s", text, d->new_leaders,
                         d->new_leaders == 1 ? "partition got a new leader" : "partitions got new leaders");
    if (d->leaderless > 0)
        text = arena_printf(&d->arena, "%s; %" PRId64 " %s no leader", text, d->leaderless,
                            d->leaderless == 1 ? "partition has" : "partitions have");
    return text;
}

/* ---- partitions ---- */

static void add_partition(const struct telling *t, struct line *l, const struct image_topic *topic,
                          int32_t index)
{
    struct arena *a = &current(t)->arena;

    if (!l)
        return;
    /* An event lists only its first few names, and merely counts the others. */
    struct slice name = SLICE_NULL;

    if (event_wants_name(&l->event))
        name = SLICE(arena_printf(a, "%.*s-%d", STR(topic->name), index));
    event_add_name(&l->event, name);
    event_topics_add(&l->topics, a, event_topic_hash(topic->name));
}

/* Counts a change of leader for the broker's line. A partition that loses its leader, or gets one again, is
 * also named in a line of its own, whatever the cause. */
static void tell_leader_change(const struct telling *t, const struct image_topic *topic, int32_t index,
                               bool had_leader, bool has_leader)
{
    struct told_decision *d = current(t);

    if (has_leader)
        d->new_leaders++;
    else
        d->leaderless++;
    event_topics_add(&d->topics, &d->arena, event_topic_hash(topic->name));
    if (had_leader && has_leader)
        return;
    struct line *l =
        find_line(t, EVENT_PARTITION, "partitions have %s", has_leader ? "a leader again" : "no leader");

    add_partition(t, l, topic, index);
    if (l)
        l->event.is_warning = !has_leader;
}

/* Names the partition in a line for each broker that is in `these` and not in `those`. */
static void tell_isr_difference(const struct telling *t, const struct image_topic *topic, int32_t index,
                                struct ids these, struct ids those, bool has_left)
{
    each_value (broker, these) {
        if (ids_has(those, broker))
            continue;
        struct line *l = find_line(t, EVENT_PARTITION, "broker %d %s", broker,
                                   has_left ? "fell out of sync" : "is in sync again");

        add_partition(t, l, topic, index);
        if (l)
            l->event.is_warning = has_left;
    }
}

/* The record doesn't say why the partition has changed, so the request that was decided tells that. */
static void tell_partition_change(const struct telling *t, const struct record_partition_change *c)
{
    const struct image_topic *topic = image_topic_by_id(t->before, c->topic);
    const struct image_partition *p = image_partition(topic, c->index);
    const bool changes_leader = c->leader != LEADER_SAME && c->leader != p->leader;
    const bool was_moving = p->n_adding > 0 || p->n_removing > 0;
    const bool changes_replicas = c->replicas.n >= 0 || c->adding.n >= 0 || c->removing.n >= 0;

    if (changes_leader)
        tell_leader_change(t, topic, c->index, p->leader != LEADER_NONE, c->leader != LEADER_NONE);
    if (is_of_user(t->request) && t->request->decide == decide_alter_reassignments) {
        const bool cancels = was_moving && c->adding.n <= 0 && c->removing.n <= 0;

        add_partition(
            t, find_line(t, EVENT_CHANGE, cancels ? "cancelled reassignments" : "reassigned partitions"),
            topic, c->index);
    } else if (is_of_user(t->request) && t->request->decide == decide_elect_leaders) {
        add_partition(
            t, find_line(t, EVENT_CHANGE, "elected %s leaders", c->recovering == 1 ? "unclean" : "other"),
            topic, c->index);
    } else if (t->request->decide == decide_alter_partition && was_moving && changes_replicas) {
        add_partition(t, find_line(t, EVENT_PARTITION, "replicas have finished their moves"), topic,
                      c->index);
    } else if (t->request->decide == decide_alter_partition && c->isr.n >= 0) {
        tell_isr_difference(t, topic, c->index, partition_isr(p), c->isr, true);
        tell_isr_difference(t, topic, c->index, c->isr, partition_isr(p), false);
    }
}

/* ---- what only users change ---- */

/* Notes the topic or group that the line is about, so that `weir events` can filter by it. Returns `l`, which
 * may be NULL. */
static struct line *about_resource(const struct telling *t, struct line *l, bool is_topic, bool is_group,
                                   struct slice name)
{
    if (!l || l->event.topic.p || l->event.group.p)
        return l;
    if (is_topic)
        l->event.topic = arena_copy(&current(t)->arena, name);
    else if (is_group)
        l->event.group = arena_copy(&current(t)->arena, name);
    return l;
}

static struct line *topic_line(const struct telling *t, const char *verb, struct slice topic)
{
    return about_resource(t, find_line(t, EVENT_CHANGE, "%s topic %.*s", verb, STR(topic)), true, false,
                          topic);
}

/* Adds a changed setting or quota to the line. `value` is a text such as "retention.ms=1000 (was 5)". */
static void add_value(const struct telling *t, struct line *l, struct slice name, const char *value)
{
    struct arena *a = &current(t)->arena;
    const char *earlier = l->event.values;

    event_add_name(&l->event, event_wants_name(&l->event) ? arena_copy(a, name) : SLICE_NULL);
    if (!earlier || strlen(earlier) <= EVENT_TEXT_BYTES)
        l->event.values = arena_printf(a, "%s%s%s", earlier ?: "", earlier ? ", " : "", value);
}

static const char *setting_text(char to[CLIENT_NAME_MAX], const struct ConfigRecord *c, struct slice value)
{
    return client_name_text(to, config_value_for_log((enum config_resource)c->resource_type, c->name, value));
}

static void tell_setting(const struct telling *t, const struct ConfigRecord *c, struct arena *scratch)
{
    const ctl_decide_fn decide = t->request->decide;
    const struct slice old =
        image_config_slice(t->before, (enum config_resource)c->resource_type, c->resource_name, c->name);
    char was[CLIENT_NAME_MAX], is[CLIENT_NAME_MAX], name[CLIENT_NAME_MAX];
    struct line *l = NULL;

    if (decide == decide_create_topics)
        l = topic_line(t, "created", c->resource_name);
    else if (decide == decide_alter_configs || decide == decide_incremental_alter_configs)
        l = about_resource(t,
                           find_line(t, EVENT_CHANGE, "changed the settings of %s",
                                     meta_resource_text(c->resource_type, c->resource_name, scratch)),
                           c->resource_type == CONFIG_TOPIC, c->resource_type == CONFIG_GROUP,
                           c->resource_name);
    if (!l) /* other decisions, such as the balancer's, only keep their own notes in settings */
        return;
    const char *change = " is back to its default";
    const char *before = "";

    if (c->value.p)
        change = arena_printf(scratch, "=%s", setting_text(is, c, c->value));
    if (old.p)
        before = arena_printf(scratch, " (was %s)", setting_text(was, c, old));
    add_value(t, l, c->name,
              arena_printf(scratch, "%s%s%s", client_name_text(name, c->name), change, before));
}

static void tell_quota(const struct telling *t, const struct record_quota *q, struct arena *scratch)
{
    const struct image_quota *old = image_quota(t->before, q->of, q->name);
    struct line *l =
        find_line(t, EVENT_CHANGE, "changed the quotas of %s", meta_quota_entity_text(q, scratch));

    if (l)
        add_value(t, l, q->name,
                  arena_printf(scratch, "%.*s%s%s", STR(q->name),
                               q->remove ? " is removed" : arena_printf(scratch, "=%.15g", q->value),
                               old ? arena_printf(scratch, " (was %.15g)", old->quota.value) : ""));
}

static void tell_acl(const struct telling *t, const char *verb, const struct AccessControlEntryRecord *acl,
                     struct arena *scratch)
{
    (void)about_resource(t, find_line(t, EVENT_CHANGE, "%s the ACL %s", verb, meta_acl_text(acl, scratch)),
                         acl->resource_type == RES_TOPIC, acl->resource_type == RES_GROUP,
                         acl->resource_name);
}

static const char *verb_of_creation(const struct telling *t)
{
    return t->request->decide == decide_undelete_topic ? "undeleted" : "created";
}

/* The end of an undeletion also forgets a deleted topic, but is no purge. */
static void tell_purge(const struct telling *t, const struct NoOpRecord *r)
{
    const struct image_deleted_topic *deleted = image_deleted_topic(t->before, r->topic_id);

    if (deleted && r->deleted_ms == 0 && !image_topic_by_id(t->before, deleted->undeleted_id))
        (void)topic_line(t, "purged the deleted", deleted->name);
}

static void tell_new_partition(const struct telling *t, const struct record_partition *p)
{
    const struct image_topic *topic = image_topic_by_id(t->before, p->topic);
    const bool is_new_topic = t->request->decide != decide_create_partitions;
    const char *verb = is_new_topic ? verb_of_creation(t) : "enlarged";
    struct line *l = topic ? topic_line(t, verb, topic->name) : NULL;

    if (l) {
        l->partitions++;
        l->is_new_topic = is_new_topic;
    }
}

static void tell_change_of_user(const struct telling *t, const struct meta_record *r, struct arena *scratch)
{
    const struct image_topic *topic;
    const struct image_acl *acl;

    switch (r->type) {
    case RECORD_TOPIC:
        (void)topic_line(t, verb_of_creation(t), r->topic.name);
        break;
    case RECORD_NO_OP:
        tell_purge(t, &r->no_op);
        break;
    case RECORD_PARTITION:
        tell_new_partition(t, &r->partition);
        break;
    case RECORD_REMOVE_TOPIC:
        topic = image_topic_by_id(t->before, r->remove_topic.topic_id);
        if (topic)
            (void)topic_line(t, "deleted", topic->name);
        break;
    case RECORD_CONFIG:
        tell_setting(t, &r->config, scratch);
        break;
    case RECORD_QUOTA:
        tell_quota(t, &r->quota, scratch);
        break;
    case RECORD_ACL:
        tell_acl(t, "added", &r->acl, scratch);
        break;
    case RECORD_REMOVE_ACL:
        acl = image_acl(t->before, r->remove_acl.id);
        if (acl)
            tell_acl(t, "removed", &acl->acl, scratch);
        break;
    case RECORD_SCRAM:
        (void)find_line(t, EVENT_CHANGE, "set the password of user %.*s", STR(r->scram.name));
        break;
    case RECORD_REMOVE_SCRAM:
        (void)find_line(t, EVENT_CHANGE, "removed a password of user %.*s", STR(r->remove_scram.name));
        break;
    case RECORD_TOKEN:
        if (!image_token(t->before, r->token.token_id))
            (void)find_line(t, EVENT_CHANGE, "created a delegation token for %.*s", STR(r->token.owner));
        break;
    case RECORD_FEATURE:
        (void)find_line(t, EVENT_CHANGE, "set the feature %.*s to level %d", STR(r->feature.name),
                        r->feature.feature_level);
        break;
    case RECORD_UNREGISTER_CONTROLLER:
        (void)find_line(t, EVENT_CHANGE, "unregistered controller %d",
                        r->unregister_controller.controller_id);
        break;
    default:
        break;
    }
}

/* ---- a decision ---- */

void decision_events_on_record(struct decision_events *d, const struct ctl_request *r,
                               const struct image *before, const struct meta_record *record)
{
    const struct telling t = {d, r, before};
    struct arena scratch;

    if (record->type == RECORD_PARTITION_CHANGE) {
        tell_partition_change(&t, &record->partition_change);
    } else if (record->type == RECORD_BROKER_CHANGE) {
        tell_broker_change(&t, &record->broker_change);
    } else if (record->type == RECORD_REGISTER_BROKER) {
        tell_registration(&t, &record->register_broker);
    } else if (record->type == RECORD_UNREGISTER_BROKER && is_of_user(r)) {
        (void)find_line(&t, EVENT_CHANGE, "unregistered broker %d", record->unregister_broker.broker_id);
    } else if (record->type == RECORD_UNREGISTER_BROKER) {
        tell_broker(&t, record->unregister_broker.broker_id, "has left the cluster", false);
    } else if (is_of_user(r)) {
        arena_init(&scratch, d->node->heap, SIZE_MAX);
        tell_change_of_user(&t, record, &scratch);
        arena_drop(&scratch);
    }
}

/* Begins the event's text with who has made the change. */
static void name_user(struct told_decision *d, struct event *e, const struct ctl_request *r)
{
    char user[CLIENT_NAME_MAX], ip[IP_TEXT_MAX], client[CLIENT_NAME_MAX];

    if (!r->client) {
        e->text = arena_printf(&d->arena, "a broker %s", e->text);
        return;
    }
    ip_text(r->client_ip, ip);
    e->text = arena_printf(&d->arena, "%s (%s, client %s) %s", client_name_text(user, r->client->user), ip,
                           client_name_text(client, r->client->client_id), e->text);
    e->user = arena_copy(&d->arena, r->client->user);
    e->source = event_key(0, user_or_address(r->client->user, r->client_ip));
}

/* A user's change names the user. All other lines may repeat, and are merged into streaks. */
static void finish_line(struct told_decision *d, struct line *l, const struct ctl_request *r)
{
    if (l->partitions > 0)
        l->event.text =
            arena_printf(&d->arena, "%s %s %d partition%s", l->event.text, l->is_new_topic ? "with" : "by",
                         l->partitions, l->partitions == 1 ? "" : "s");
    if (strcmp(l->event.kind, EVENT_CHANGE) == 0)
        name_user(d, &l->event, r);
    else
        l->event.streak = event_key(0, SLICE(l->key));
}

static void free_decision(struct decision_events *all, struct told_decision *d)
{
    arena_drop(&d->arena);
    heap_free(all->node->heap, d);
}

void decision_events_on_decided(struct decision_events *all, const struct ctl_request *r)
{
    struct told_decision *d = all->current;

    all->current = NULL;
    if (!d)
        return;
    if (d->has_more && is_of_user(r))
        *vector_add(&d->arena, &d->lines) = (struct line){
            .event = {.kind = EVENT_CHANGE,
                      .text = "made further changes with the same request; `weir metadata dump` has all"}};
    each (line, d->lines)
        finish_line(d, line, r);
    if (d->broker_news && (!d->is_news_minor || d->new_leaders + d->leaderless > 0))
        *vector_insert(&d->arena, &d->lines, 0) =
            (struct line){.event = {.kind = EVENT_NODE,
                                    .is_warning = d->is_broker_down || d->leaderless > 0,
                                    .text = broker_text(d)},
                          .topics = d->topics};
    d->last_offset = r->after;
    if (r->err)
        free_decision(all, d);
    else
        list_add(&all->uncommitted, &d->link);
}

static void publish(struct decision_events *all, struct told_decision *d, const char *remark)
{
    each (line, d->lines) {
        struct event *e = &line->event;

        if (remark)
            e->text = arena_printf(&d->arena, "%s (%s)", e->text, remark);
        events_add_about(all->node->events, e, &line->topics);
    }
    list_remove(&d->link);
    free_decision(all, d);
}

void decision_events_on_committed(struct decision_events *all, int64_t offset)
{
    struct told_decision *d;

    while ((d = list_first(&all->uncommitted, struct told_decision, link)) && d->last_offset <= offset)
        publish(all, d, NULL);
}

void decision_events_on_leadership_lost(struct decision_events *all)
{
    for (struct told_decision *d; (d = list_first(&all->uncommitted, struct told_decision, link));)
        publish(all, d, "this may not have taken effect, because the active controller changed");
    if (all->current)
        free_decision(all, all->current);
    all->current = NULL;
}

void decision_events_init(struct decision_events *d, struct node *node)
{
    *d = (struct decision_events){.node = node};
    list_init(&d->uncommitted);
}
