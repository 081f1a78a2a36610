#include "broker/events/partition_changes.h"
#include "base/trace.h"
#include "metadata/election/witnesses.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/program.h"
#include "quorum/recover.h"

struct comparison {
    const struct node *node;
    const struct image *image; /* the newer of the two */
};

static bool is_running(const struct image *image, int32_t broker)
{
    const struct image_broker *b = image_broker(image, broker);

    return b && !b->reg.fenced;
}

static bool can_report(const struct image *image, int32_t broker)
{
    return is_running(image, broker) && program_of_node(image, broker) == PROGRAM_WEIR;
}

static bool is_reporter(const struct comparison *c, const struct image_partition *p)
{
    struct image_brokers brokers = image_brokers_all(c->image);

    if (can_report(c->image, p->leader))
        return p->leader == c->node->id;
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (can_report(c->image, b->reg.id))
            return b->reg.id == c->node->id;
    return true; /* no broker runs, so any node that sees the change must tell */
}

/* Returns true if a leader was elected while a replica with all committed records is away, and each such
 * replica that runs may have lost its newest records. Only a replica in the ELR is known to have lost none. */
static bool is_elected_after_power_cut(const struct image *image, const struct image_topic *topic,
                                       const struct image_partition *before,
                                       const struct image_partition *after)
{
    struct meta_record old;
    bool is_witness_away = false;

    if (before->n_isr > 0 || after->leader < 0)
        return false;
    partition_record(topic, before, &old);
    each_value (id, old.partition.replicas) {
        if (is_running(image, id) && ids_has(old.partition.elr, id))
            return false;
        is_witness_away |= !is_running(image, id) && is_witness_of(&old.partition, id);
    }
    return is_witness_away;
}

static void report_loss(const struct comparison *c, const struct image_topic *topic,
                        const struct image_partition *before, const struct image_partition *after)
{
    struct io *io = c->node->io;
    const int32_t index = partition_index(after);
    const bool has_new_leader = after->leader >= 0 && after->leader != before->leader;

    if (after->unclean_epoch <= before->unclean_epoch) {
        if (is_elected_after_power_cut(c->image, topic, before, after) && is_reporter(c, after))
            TRACE(io, elected_after_power_cut, STR(topic->name), index, after->leader);
        return;
    }
    if (has_new_leader) /* only one node reports the election, but each controller's metrics count it */
        TRACE(io, unclean_election_seen, STR(topic->name), index, after->leader);
    /* Until a leader has recovered from its unclean election, unclean_epoch rises with each leader epoch. */
    if (!is_reporter(c, after) || (before->recovering && !has_new_leader))
        return;
    if (after->unclean_epoch == before->leader_epoch) /* the other decisions begin a new epoch */
        TRACE(io, complete_replica_unregistered, STR(topic->name), index);
    else if (has_new_leader)
        TRACE(io, elected_uncleanly, STR(topic->name), index, after->leader);
    else
        TRACE(io, partition_history_forgotten, STR(topic->name), index);
}

static void on_partition_changed(void *arg, const struct image_topic *topic,
                                 const struct image_partition *before, const struct image_partition *after)
{
    const struct comparison *c = arg;
    const bool is_new_and_unclean = !before && after->unclean_epoch > 0;
    struct uuid deleted_id;

    if (is_new_and_unclean && topic_is_being_undeleted(c->image, topic, &deleted_id) && is_reporter(c, after))
        TRACE(c->node->io, undeleted_with_loss, STR(topic->name), partition_index(after));
    if (!before || !after)
        return;
    report_loss(c, topic, before, after);
    if (after->leader != c->node->id)
        return;
    if (after->n_isr < before->n_isr)
        TRACE(c->node->io, isr_shrunk, STR(topic->name), partition_index(after), after->n_isr);
    else if (after->n_isr > before->n_isr && before->n_isr > 0)
        TRACE(c->node->io, isr_expanded, STR(topic->name), partition_index(after), after->n_isr);
}

static void on_partition_recovered(void *arg, const struct image_topic *topic,
                                   const struct image_partition *before, const struct image_partition *after)
{
    const struct comparison *c = arg;

    if (after->unclean_epoch > 0)
        TRACE(c->node->io, partition_history_forgotten, STR(topic->name), partition_index(after));
}

void partition_changes_report(const struct node *node, const struct image *before, const struct image *after)
{
    struct comparison c = {node, after};

    /* `weir quorum recover` works while its node is stopped, so that node has no image to compare with. */
    if (before)
        image_diff(before, after, &(struct image_diff){.partition = on_partition_changed, .arg = &c});
    else if (quorum_take_recovery_note(node->io, config_metadata_dir(node->config)))
        image_diff(NULL, after, &(struct image_diff){.partition = on_partition_recovered, .arg = &c});
}
