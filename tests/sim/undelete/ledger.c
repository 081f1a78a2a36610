/* Follows the incarnations in the committed metadata, and makes the demands 5 and 6 of ledger.h. */
#include "ledger.h"
#include "base/text/text.h"
#include "broker/control/controller/control_internal.h"
#include "broker/node/node.h"
#include "metadata/kinds/deleted_topics.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

const char *const undelete_topic_names[NAMES] = {"orders", "refunds"};
const char *const undelete_group_names[GROUPS] = {"busy", "billing", "audit"};

/* For this long after a deletion, a broker may still be putting its log away. After DeleteRecords, it may not
 * have written its next checkpoint. */
static const int64_t SETTLING_NS = 6 * NS_PER_S;

struct incarnation *incarnation_by_id(struct undelete_ledger *l, struct uuid id)
{
    for (int i = 0; i < l->n; i++)
        if (uuid_eq(l->all[i].id, id))
            return &l->all[i];
    return NULL;
}

/* ---- the metadata ---- */

static const char *settings_text(struct undelete_ledger *l, const struct image *image, struct slice topic)
{
    struct image_configs all = image_configs_of(image, CONFIG_TOPIC, topic);
    const char *text = "";

    for (const struct image_config *c; (c = image_configs_next(&all));)
        if (!slice_is(c->name, "restore.point") && !slice_is(c->name, CHANGING_SETTING))
            text = arena_printf(&l->arena, "%s%.*s=%.*s ", text, STR(c->name), STR(c->value));
    return text;
}

static void read_state(struct undelete_ledger *l, struct incarnation *t, const struct image *image,
                       const struct image_topic *topic)
{
    const bool was_closed = t->is_closed;

    t->settings = settings_text(l, image, topic->name);
    (void)slice_int(image_config(image, CONFIG_TOPIC, topic->name, CHANGING_SETTING), 0, INT32_MAX,
                    &t->changing_value);
    t->is_compacted = strstr(t->settings, "cleanup.policy=compact") != NULL;
    t->is_tiered = strstr(t->settings, "remote.storage.enable=true") != NULL;
    t->is_trimmed = !t->is_tiered && strstr(t->settings, "retention.bytes=");
    t->is_closed = image_config(image, CONFIG_TOPIC, topic->name, "restore.point").p != NULL;
    t->n_partitions = (int)topic->partitions.count;
    for (int i = 0; i < t->n_partitions; i++) {
        const struct image_partition *p = image_partition(topic, i);
        const uint32_t isr = node_set_of(partition_isr(p));
        const uint32_t listed = node_set_of(partition_last_elr(p));

        if (isr & ~t->partitions[i].isr)
            t->isr_grown_ns = sim_now(l->s);
        t->partitions[i] = (struct last_state){.replicas = node_set_of(partition_replicas(p)),
                                               .isr = isr,
                                               .witnesses = isr | node_set_of(partition_elr(p)) | listed,
                                               .leader = p->leader};
        if (listed && p->leader > 0 && !(listed & NODE_BIT(p->leader)))
            t->partitions[i].witnesses &= ~NODE_BIT(p->leader);
        t->first_epoch = min(t->first_epoch, p->leader_epoch);
        t->last_epoch = max(t->last_epoch, p->leader_epoch);
    }
    if (was_closed && !t->is_closed) {
        t->may_lack_records = t->parent->is_loss_accepted;
        sim_note(l->s, "LEDGER incarnation %d is open", t->number);
    }
}

static void check_undeleted(const struct undelete_ledger *l, const struct incarnation *t)
{
    const struct incarnation *parent = t->parent;
    const int32_t highest = max(l->highest_epoch[t->name], parent->last_epoch);

    SIM_CHECK(t->first_epoch > highest, "incarnation %d has the leader epoch %d, but %d was used before",
              t->number, t->first_epoch, highest);
    SIM_CHECK(t->n_partitions == parent->n_partitions, "incarnation %d has %d partitions", t->number,
              t->n_partitions);
    SIM_CHECK(strcmp(t->settings, parent->settings) == 0, "incarnation %d has the settings %s, and had %s",
              t->number, t->settings, parent->settings);
    /* A new value may have been committed together with the deletion, or with the undeletion. */
    bool is_new_value = t->changing_value != 0;

    for (const struct incarnation *other = l->all; other < t; other++)
        is_new_value &= other->changing_value != t->changing_value;
    SIM_CHECK(t->changing_value == parent->changing_value || is_new_value, "incarnation %d has another %s",
              t->number, CHANGING_SETTING);
}

static struct incarnation *add_incarnation(struct undelete_ledger *l, int name, const struct image *image,
                                           const struct image_topic *topic)
{
    SIM_CHECK(l->n < INCARNATIONS_MAX, "too many topics");
    struct incarnation *t = &l->all[l->n];
    struct uuid deleted_id;
    char id[UUID_TEXT_LEN + 1];

    *t = (struct incarnation){.number = l->n++,
                              .name = name,
                              .id = topic->id,
                              .born_after = l->offset,
                              .gone_by = STILL,
                              .unfenced_at_birth = l->unfenced,
                              .first_epoch = INT32_MAX,
                              .output.heap = l->arena.heap};
    if (topic_is_being_undeleted(image, topic, &deleted_id))
        t->parent = incarnation_by_id(l, deleted_id);
    read_state(l, t, image, topic);
    uuid_text(t->id, id);
    sim_note(l->s, "LEDGER incarnation %d is %s with the id %s, the parent %d, and %s", t->number,
             undelete_topic_names[name], id, t->parent ? t->parent->number : -1, t->settings);
    if (t->parent) {
        check_undeleted(l, t);
        t->harmed = t->parent->harmed; /* damage may go unnoticed until the next deletion */
    }
    return t;
}

/* An ISR may shrink in the same commit as the topic's deletion, so that no image shows the smaller ISR. The deleted topic's entry has it. */
static void note_last_shrinks(struct undelete_ledger *l, struct incarnation *t, const struct image *image)
{
    const struct image_deleted_topic *entry = image_deleted_topic(image, t->id);
    struct slice rest = entry ? entry->records : SLICE("");

    for (struct meta_record r; deleted_topic_next_record(&rest, &l->arena, &r);) {
        if (r.type != RECORD_PARTITION || r.partition.index >= t->n_partitions)
            continue;
        struct last_state *p = &t->partitions[r.partition.index];

        p->isr &= node_set_of(r.partition.isr);
        p->witnesses &=
            node_set_of(r.partition.isr) | node_set_of(r.partition.elr) | node_set_of(r.partition.last_elr);
    }
}

static void note_deletion(struct undelete_ledger *l, struct incarnation *t, const struct image *image)
{
    note_last_shrinks(l, t, image);
    t->gone_by = image->offset;
    t->deleted_ns = sim_now(l->s);
    t->is_remembered = true;
    /* A broker may learn in one step that its replica is in the ISR, and that the topic is deleted. */
    t->undisturbed = sim_now(l->s) - t->isr_grown_ns < NS_PER_S / 2 ? 0 : ~l->troubled;
    t->harmed |= l->short_of_space;
    if (t->is_closed) /* it has taken some of its parent's logs with it */
        t->parent->harmed = ~UINT32_C(0);
    sim_note(l->s, "LEDGER incarnation %d is deleted", t->number);
    for (int i = 0; i < t->n_partitions; i++)
        sim_note(l->s, "LEDGER its partition %d had the leader %d, replicas %#x, ISR %#x, witnesses %#x", i,
                 t->partitions[i].leader, t->partitions[i].replicas, t->partitions[i].isr,
                 t->partitions[i].witnesses);
    tally_add(TALLY_undelete_deletions, 1);
}

static void check_forgotten(struct undelete_ledger *l, struct incarnation *t)
{
    bool is_undeleted = false;

    for (int i = 0; i < l->n; i++)
        is_undeleted |= l->all[i].parent == t && !l->all[i].is_closed;
    SIM_CHECK(is_undeleted || t->may_be_purged || l->may_expire, "incarnation %d is forgotten too early",
              t->number);
    t->is_remembered = false;
}

static void read_image(struct undelete_ledger *l, const struct image *image)
{
    for (int name = 0; name < NAMES; name++) {
        struct incarnation *t = l->current[name];

        if (t && !image_topic_by_id(image, t->id)) {
            note_deletion(l, t, image);
            l->current[name] = NULL;
        }
    }
    for (int name = 0; name < NAMES; name++) {
        const struct image_topic *topic = image_topic_by_name(image, SLICE(undelete_topic_names[name]));

        if (!topic)
            continue;
        if (l->current[name])
            read_state(l, l->current[name], image, topic);
        else
            l->current[name] = add_incarnation(l, name, image, topic);
        l->highest_epoch[name] = max(l->highest_epoch[name], l->current[name]->last_epoch);
    }
    for (int i = 0; i < l->n; i++)
        if (l->all[i].is_remembered && !image_deleted_topic(image, l->all[i].id))
            check_forgotten(l, &l->all[i]);
    struct image_deleted_topics deleted = image_deleted_topics_all(image);

    l->remembers_topics = image_deleted_topics_next(&deleted) != NULL;
    const struct image_topic *offsets = image_topic_by_name(image, SLICE("__consumer_offsets"));

    l->lacks_coordinator = false;
    for (int32_t i = 0; offsets && i < (int32_t)offsets->partitions.count; i++)
        l->lacks_coordinator |= image_partition(offsets, i)->leader < 0;
    l->unfenced = 0;
    for (int node = 1; node <= l->n_nodes; node++)
        if (broker_is_unfenced(image, node) && !image_broker(image, node)->reg.in_controlled_shutdown)
            l->unfenced |= NODE_BIT(node);
    l->offset = image->offset;
}

static void after_event(struct sim_watcher *w)
{
    struct undelete_ledger *l = container_of(w, struct undelete_ledger, watcher);

    for (int node = 1; node <= l->n_nodes; node++) {
        const struct control *c = sim_up(l->s, node) ? weir_node_control(l->nodes[node]) : NULL;

        if (!c || !(c->leads || l->nodes[node]->ready))
            continue;
        const struct image *image = ctl_image(c->ctl);

        if (!image->before && image->offset > l->offset)
            read_image(l, image);
    }
}

/* Notes the replicas that were in sync when they were put away, by the names of log/dir/kept.h. */
static void read_log_line(struct sim_watcher *w, int node, struct slice line)
{
    struct undelete_ledger *l = container_of(w, struct undelete_ledger, watcher);
    static const char news[] = " is deleted: renamed to ";

    static const char not_in_sync[] = "0000000000000000-delete";

    if (!memmem(line.p, line.len, news, strlen(news)) ||
        memmem(line.p, line.len, not_in_sync, strlen(not_in_sync)))
        return;
    for (struct incarnation *t = l->all; t < l->all + l->n; t++)
        for (int i = 0; i < t->n_partitions && t->is_remembered; i++) {
            const char *name = arena_printf(&l->arena, "-%d.de1e%08x", i, get_be32(t->id.b));

            if (memmem(line.p, line.len, name, strlen(name)))
                t->partitions[i].put_away |= NODE_BIT(node);
        }
}

/* ---- windows ---- */

/* Returns the offsets of the oldest and the newest image that the node's serving loops have. */
static struct window served_images(const struct undelete_ledger *l, int node)
{
    const struct weir_node *n = l->nodes[node];
    struct window w = {.from = STILL, .to = 0};

    if (!n->ready || !sim_up(l->s, node) || !weir_node_control(n))
        return (struct window){.from = 0, .to = l->offset};
    for (int i = 0; i < n->node->serving->n; i++) {
        w.from = min(w.from, n->node->serving->v[i]->image->offset);
        w.to = max(w.to, n->node->serving->v[i]->image->offset);
    }
    return w;
}

struct window window_open(const struct undelete_ledger *l, int name, int node)
{
    return (struct window){name, served_images(l, node).from, STILL};
}

void window_close(const struct undelete_ledger *l, struct window *w, int node)
{
    w->to = served_images(l, node).to;
}

uint64_t window_incarnations(const struct undelete_ledger *l, struct window w)
{
    uint64_t set = 0;

    for (const struct incarnation *t = l->all; t < l->all + l->n; t++)
        if (t->name == w.name && w.to > t->born_after && w.from < t->gone_by)
            set |= UINT64_C(1) << t->number;
    return set;
}

/* ---- faults ---- */

void undelete_ledger_note_fault(struct undelete_ledger *l, uint32_t nodes)
{
    l->troubled |= nodes;
    for (struct incarnation *t = l->all; t < l->all + l->n; t++)
        if (t->is_remembered && sim_now(l->s) < t->deleted_ns + SETTLING_NS)
            t->undisturbed &= ~nodes;
}

void undelete_ledger_note_harm(struct undelete_ledger *l, int node)
{
    for (struct incarnation *t = l->all; t < l->all + l->n; t++)
        if (t->is_remembered || t->is_closed)
            t->harmed |= NODE_BIT(node);
    each_value (d, l->deletions)
        d->forgetful |= NODE_BIT(node);
}

void undelete_ledger_note_crash(struct undelete_ledger *l, int node, enum sim_crash how, bool is_durable)
{
    undelete_ledger_note_fault(l, NODE_BIT(node));
    each_value (d, l->deletions)
        if (!d->acknowledged_ns || sim_now(l->s) < d->acknowledged_ns + SETTLING_NS)
            d->forgetful |= NODE_BIT(node);
    for (struct incarnation *t = l->all; how == SIM_POWER && t < l->all + l->n; t++) {
        if (!is_durable)
            t->harmed |= NODE_BIT(node);
        for (int i = 0; i < t->n_partitions; i++)
            t->partitions[i].put_away &= ~NODE_BIT(node);
    }
}

void undelete_ledger_init(struct undelete_ledger *l, struct sim *s, struct weir_node *const *nodes, int n)
{
    *l = (struct undelete_ledger){.watcher = {.after_event = after_event, .log_line = read_log_line},
                                  .s = s,
                                  .nodes = nodes,
                                  .n_nodes = n};
    arena_init(&l->arena, heap_new(true), SIZE_MAX);
    sim_watch(s, &l->watcher);
}

void undelete_ledger_drop(struct undelete_ledger *l)
{
    list_remove(&l->watcher.link);
    heap_drop(l->arena.heap);
}
