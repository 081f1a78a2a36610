/* Refuses a plan whose records can't fit on the brokers' disks. In doubt, the check lets the restore go on.
 * Directories on one file system each count that file system's free space, and a broker that doesn't report
 * its space may have any amount. */
#include "base/text/units.h"
#include "bucket/restore/internal.h"
#include "proto/schema/DescribeLogDirs.h"

#define DIRECTORY_BYTES_MAX (INT64_C(1) << 56) /* so that no sum of a broker's figures overflows */

/* Adds a figure that a broker has reported. Whatever the figure is, the sum neither falls nor overflows. */
static int64_t add_bytes(int64_t sum, int64_t more)
{
    return min(sum + min(max(more, 0), DIRECTORY_BYTES_MAX), DIRECTORY_BYTES_MAX);
}

static bool is_to_be_filled(const struct restored_topic *t)
{
    return t && t->is_planned && !t->failure;
}

/* Returns the room that the broker has for the restore: its free bytes, plus the bytes that an earlier
 * command has already restored there. Returns -1 if the broker doesn't tell. */
static int64_t read_room(struct restore *r, int32_t broker)
{
    /* -1 asks for the sizes of all partitions, and 0 for none. */
    const struct DescribeLogDirsRequest in = {.topics.n = r->plan.has_begun ? -1 : 0};
    struct client_call call;
    int64_t room = 0;

    arena_reset(&r->scratch);
    restore_init_call(r, &call, client_node(broker), API_DescribeLogDirs, &in);
    r->o.host.send(r->o.host.arg, &call, 1);
    const struct DescribeLogDirsResponse *out = call.out;
    if (call.err || out->error_code || out->results.n <= 0)
        return -1;
    each (dir, out->results) {
        if (dir->error_code || dir->usable_bytes < 0)
            return -1;
        room = add_bytes(room, dir->usable_bytes);
        each (topic, dir->topics) {
            const struct slice name = topic->name;
            const bool is_planned =
                r->o.topic ? slice_is(name, r->o.new_name) : is_to_be_filled(restore_find_topic(r, name));

            if (is_planned)
                each (partition, topic->partitions)
                    room = add_bytes(room, partition->partition_size);
        }
    }
    return room;
}

bool restore_check_space(struct restore *r)
{
    /* A broker has at most one replica of each partition, so it can use no more room than this. */
    const int64_t one_copy = r->plan.local_bytes;
    int64_t needed = 0;
    int64_t room = 0;
    int n_silent = r->n_brokers; /* the brokers that don't report their space */

    if (one_copy == 0)
        return true;
    each_value (topic, r->topics)
        for (int k = 0; is_to_be_filled(topic) && k < topic->wanted.replication_factor; k++)
            needed = add_bytes(needed, topic->local_bytes);
    each_value (running_broker, r->running_brokers) {
        const int64_t bytes = read_room(r, running_broker);

        n_silent -= bytes >= 0;
        room = add_bytes(room, min(bytes, one_copy));
    }
    if (n_silent > 0)
        restore_note(r, "%d of %d brokers don't report their free space. The replicas need %s.", n_silent,
                     r->n_brokers, text_of_bytes(&r->scratch, needed));
    for (int i = 0; i < n_silent; i++)
        room = add_bytes(room, one_copy);
    if (needed <= room)
        return true;
    return restore_fail(r, E_FULL,
                        "The replicas need %s, and the brokers' disks have room for %s of that. Add disks or "
                        "brokers%s.",
                        text_of_bytes(&r->scratch, needed), text_of_bytes(&r->scratch, room),
                        r->o.topic ? "" : ", or leave out topics with --exclude");
}
