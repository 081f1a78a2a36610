/* How much of the metadata counts in each user's account (base/fairness/account.h).
 *
 * 1. A topic, a partition and a setting belong to the user whose request has written them. So whoever
 *    enlarges another user's topic pays for that. A delegation token belongs to its requester.
 * 2. The owner is a tagged field of the record, and so outlasts snapshots, restarts and changes of the
 *    controller. Kafka skips that field, and leaves it out of its snapshots. So the field may restrict what
 *    is allowed, but must never allow anything.
 * 3. All other metadata is in the common account: records without that field, and also ACLs, quotas and
 *    credentials, which only users with rights on the cluster can add.
 * 4. The map `owners` has the sums of exactly those users who own something. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"

static struct pval *owner_make(struct free_list *fl, struct slice user, struct metadata_amount amount)
{
    struct image_owner *o = heap_alloc(fl->heap, sizeof(*o) + user.len);

    o->ref.refs = 1;
    o->user = pack_slice(&(struct packer){.to = (uint8_t *)o, .len = sizeof(*o)}, user);
    o->amount = amount;
    return &o->ref;
}

static struct slice owner_key(const struct pval *v)
{
    return ((const struct image_owner *)v)->user;
}

static struct pval *owner_copy(struct free_list *fl, const struct pval *v)
{
    const struct image_owner *o = (const struct image_owner *)v;

    return owner_make(fl, o->user, o->amount);
}

const struct image_kind owner_kind = {.map = {.key = owner_key, .copy = owner_copy}};

/* ---- replay ---- */

static void amount_add(struct metadata_amount *to, struct metadata_amount amount)
{
    to->topics += amount.topics;
    to->partitions += amount.partitions;
    to->bytes += amount.bytes;
}

static void amount_subtract(struct metadata_amount *from, struct metadata_amount amount)
{
    ASSERT(from->topics >= amount.topics && from->partitions >= amount.partitions &&
           from->bytes >= amount.bytes);
    from->topics -= amount.topics;
    from->partitions -= amount.partitions;
    from->bytes -= amount.bytes;
}

void owner_add(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount)
{
    struct image_owner *o = (struct image_owner *)pmap_edit(&i->owners, fl, user);

    amount_add(&i->owned, amount);
    if (o)
        amount_add(&o->amount, amount);
    else
        pmap_put(&i->owners, fl, owner_make(fl, user, amount));
}

void owner_subtract(struct image *i, struct free_list *fl, struct slice user, struct metadata_amount amount)
{
    struct image_owner *o = (struct image_owner *)pmap_edit(&i->owners, fl, user);

    ASSERT(o != NULL);
    amount_subtract(&i->owned, amount);
    amount_subtract(&o->amount, amount);
    if (o->amount.topics + o->amount.partitions + o->amount.bytes == 0) /* rule 4 */
        image_remove_existing(&i->owners, fl, user);
}

/* ---- memory ---- */

/* Every node holds the image, and a broker also holds the logs of its replicas. The estimate assumes three
 * replicas for each partition, spread over at least three brokers. */
size_t image_memory_for(const struct image *i, struct metadata_amount amount)
{
    enum { TOPIC_BYTES = 1024, PARTITION_BYTES = 256, REPLICA_BYTES = 2816, REPLICAS = 3 };
    size_t brokers = max(i->brokers.count, REPLICAS);

    return amount.topics * TOPIC_BYTES +
           amount.partitions * (PARTITION_BYTES + REPLICA_BYTES * REPLICAS / brokers) + amount.bytes;
}

/* Returns the bytes of the kinds of metadata that have no owners, such as ACLs. The maps of those kinds count
 * their own memory (pmap_kind.size). The map of tokens does so too, for a limit of its own, but tokens have
 * owners and are left out here. So are the deleted topics, because a deletion has to free memory at once. */
static size_t memory_without_owners(const struct image *i)
{
    size_t bytes = 0;

    for (int m = 0; m < IMAGE_MAPS; m++)
        bytes += i->maps[m].bytes;
    return bytes - i->tokens.bytes - i->deleted_topics.bytes;
}

size_t image_memory(const struct image *i)
{
    return image_memory_for(i, i->owned) + memory_without_owners(i);
}

size_t image_memory_of(const struct image *i, struct slice user)
{
    const struct image_owner *o = (const struct image_owner *)pmap_get(&i->owners, user);

    size_t bytes = o ? image_memory_for(i, o->amount) : 0;

    if (user.len == 0) /* the common account (rule 3) */
        bytes += memory_without_owners(i);
    return bytes;
}
