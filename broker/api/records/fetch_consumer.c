/* A consumer's fetch. It reads committed records of the topics that it may read, from the leader or a
 * follower, within its quota. */
#include "base/text/text.h"
#include "broker/api/records/fetch_part.h"
#include "broker/data/replica/follower_reads.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/security/quotas.h"
#include "config/client_racks.h"
#include "proto/schema/Fetch.h"

enum { FOLLOWERS_FROM = 11 }; /* from this version of Fetch on, consumers may read from followers (KIP-392) */
/* A consumer gets records from at most RANGES_MAX partitions of each serving loop, and from none after
 * ABORTED_MAX aborted transactions have been read. That limits the time of a fetch. The other partitions are
 * treated as if max.bytes were used up. */
enum { RANGES_MAX = 2000, ABORTED_MAX = 50000 };
/* A fetch stops waiting once it holds more aborted transactions than this for a partition, because no memory
 * budget covers them. */
enum { WAITING_ABORTED_MAX = 32 };

/* ---- on the request's loop ---- */

static bool has_quotas(const struct request *r)
{
    return r->net->node->quotas && r->net->image->quotas.count > 0;
}

int64_t fetch_consumer_max_bytes(const struct request *r, int64_t asked)
{
    const struct quota_client c = {request_payer(r), r->client_id};
    int64_t limit = config_int(r->net->config, C_fetch_max_bytes);
    int64_t at_once =
        has_quotas(r) ? quotas_max_amount(r->net->node->quotas, r->net->image, &c, QUOTA_FETCH) : INT64_MAX;

    return min(asked, min(limit, at_once));
}

/* The libraries that are redirected without having asked for it, because they follow a redirect, and go back
 * to the leader when the follower fails. Other clients would be worse off than with the leader. For example,
 * kafka-go's Client.Fetch takes a redirect for an empty partition, and librdkafka 2.0 stays with a dead
 * follower for five minutes. The oldest versions come from the libraries' lists of changes, and
 * tests/clients/test_zones.py tries the newest. */
static const struct library {
    const char *name; /* the beginning of the name that the client gives in ApiVersions */
    int64_t oldest[3];
} REDIRECTED_LIBRARIES[] = {
    {"apache-kafka-java", {3, 4, 0}},
    {"librdkafka", {2, 1, 1}},
    {"confluent-kafka", {2, 1, 1}}, /* for Python, Go and .NET, which have librdkafka's version numbers */
    {"kgo", {1, 22, 4}},            /* franz-go */
    {"sarama", {1, 61, 1}},
};

/* `version` is a text such as 3.9.1 or v1.22.4. Confluent's clients append -rdkafka-2.1.1 and the like. A
 * part that isn't a number counts as 0. */
static bool is_new_enough(const struct library *library, const char *version)
{
    const char *digits = version + (version[0] == 'v');
    struct slice rest = slice_of(digits, strcspn(digits, "-")), part;

    for (int i = 0; i < 3; i++) {
        int64_t number;

        if (!slice_cut(&rest, '.', &part) || !slice_int(part, 0, INT32_MAX, &number))
            number = 0;
        if (number != library->oldest[i])
            return number > library->oldest[i];
    }
    return true;
}

static bool follows_redirects(const struct request *r)
{
    const struct client_software client = request_software(r);

    for (size_t i = 0; i < sizeof(REDIRECTED_LIBRARIES) / sizeof(REDIRECTED_LIBRARIES[0]); i++)
        if (slice_starts_with(SLICE(client.name), REDIRECTED_LIBRARIES[i].name))
            return is_new_enough(&REDIRECTED_LIBRARIES[i], client.version);
    return false;
}

bool fetch_consumer_is_movable(const struct request *r)
{
    const struct FetchRequest *in = r->in;

    if (r->version < FOLLOWERS_FROM)
        return false;
    if (in->rack_id.len > 0) /* a selector redirects such a consumer already */
        return !fetch_has_replica_selector(r->net->config);
    return follows_redirects(r);
}

/* Returns the rack that the consumer names, or else the rack of its address. */
static struct slice find_rack(struct request *r, const struct fetch_reader *reader)
{
    const struct FetchRequest *in = r->in;
    const struct config *config = r->net->config;

    if (config_list(config, C_client_rack_ranges).n == 0)
        return fetch_has_replica_selector(config) ? in->rack_id : SLICE("");
    if (in->rack_id.len > 0 || !reader->follows_redirects)
        return in->rack_id;
    return arena_copy(&r->arena, config_client_rack(config, r->peer->ip));
}

static void consumer_begin(struct request *r, struct fetch_reader *reader)
{
    const struct FetchRequest *in = r->in;

    reader->max_bytes = fetch_consumer_max_bytes(r, in->max_bytes);
    reader->reads_committed = in->isolation_level == 1;
    reader->may_read_followers = r->version >= FOLLOWERS_FROM;
    reader->follows_redirects = reader->may_read_followers && follows_redirects(r);
    reader->files = request_held_files(r);
    reader->user = request_user_hash(r);
    reader->rack = reader->may_read_followers ? find_rack(r, reader) : SLICE("");
    reader->peer = *r->peer;
}

static bool consumer_authorize(struct request *r, const struct fetch_reader *reader, struct slice topic)
{
    return authorize(r, OP_READ, RES_TOPIC, topic);
}

/* A consumer that exceeds consumer_byte_rate gets no records, and waits for r->throttle_ms. */
static bool consumer_charge(struct request *r, int64_t bytes, int64_t throttled_bytes, int64_t backlog_bytes)
{
    const struct quota_client c = {request_payer(r), r->client_id};

    if (r->throttle_ms == 0 && has_quotas(r) && bytes > 0)
        r->throttle_ms = quotas_use(r->net->node->quotas, r->net->image, &c, QUOTA_FETCH, (double)bytes,
                                    QUOTA_IF_FITS, loop_now(r->net->loop));
    return r->throttle_ms == 0;
}

/* ---- on the partition's loop ---- */

/* Returns true if this leader leaves the consumer to a follower in the consumer's rack. */
static bool redirect_to_follower(const struct fetch_read *read)
{
    if (read->reader->rack.len == 0 || partition_replication(read->partition)->role != ROLE_LEADER)
        return false;
    const struct consumer_in_rack consumer = {.rack = read->reader->rack,
                                              .peer = read->reader->peer,
                                              .offset = read->part->offset,
                                              .is_new_request = read->is_first,
                                              .accepts_any_follower =
                                                  fetch_has_replica_selector(read->owner->config)};
    const int32_t follower = partition_redirect_consumer(read->partition, &consumer);

    if (follower == REDIRECT_NONE)
        return false;
    read->part->nearest = follower == REDIRECT_UNDER_WAY ? -1 : follower;
    read->part->is_idle = false;
    read->found->is_urgent = true;
    return true;
}

/* Returns true if this follower lags, and leaves the consumer to the leader. A consumer may have been
 * redirected although this follower finds no rack for it: client.rack.ranges may have changed since, or the
 * leader may see another address. So the consumer's library counts too. */
static bool redirect_to_leader(const struct fetch_read *read)
{
    const bool may_have_been_redirected = read->reader->rack.len > 0 || read->reader->follows_redirects;

    if (!may_have_been_redirected || partition_keeps_up_with_leader(read->partition))
        return false;
    read->part->nearest = partition_replication(read->partition)->leader;
    return true;
}

static enum err find_committed_records(const struct fetch_read *read)
{
    const struct fetch_part *part = read->part;
    int64_t sent_max = config_int(read->owner->config, C_fetch_max_bytes);
    /* Aborted transactions are listed for the whole range, so it is no longer than what can be sent. */
    int64_t max_bytes = min(part->max_bytes, sent_max);
    enum err err = fetch_part_find_records(read, part->last_stable, max_bytes);

    if (part->records && part->records->aborted.n > WAITING_ABORTED_MAX)
        read->found->is_urgent = true;
    return err;
}

/* Answers a consumer that has seen an offset or a leader epoch that this replica lacks. OFFSET_OUT_OF_RANGE
 * would make the consumer reset its offset. So the consumer gets empty responses until it is certain that no
 * other leader has those records. */
static enum err refuse_beyond_end(const struct fetch_read *read)
{
    enum { CONFIRMATION_MS = 5000 };

    if (partition_replication(read->partition)->role == ROLE_FOLLOWER)
        return E_NOT_LEADER_OR_FOLLOWER;
    if (partition_confirm_end(read->owner->partitions, read->partition, read->part->offset, CONFIRMATION_MS))
        return E_OFFSET_OUT_OF_RANGE;
    read->part->is_idle = false;
    return E_OK;
}

/* While descriptors are scarce, a fetch takes only one partition of each loop, and doesn't wait for min.bytes
 * with its files open. */
static enum err find_records_within_limits(const struct fetch_read *read)
{
    struct fetch_part *part = read->part;
    struct fetch_found *found = read->found;
    const bool is_scarce = !held_files_may_add(read->reader->files, false);
    enum err err = E_OK;

    bool is_at_limit = found->ranges >= RANGES_MAX || found->aborted_rows >= ABORTED_MAX;

    if (!is_at_limit && is_scarce)
        is_at_limit = found->ranges > 0 || !held_files_may_add(read->reader->files, true);
    if (is_at_limit)
        part->is_idle = false;
    else if (read->reader->reads_committed)
        err = find_committed_records(read);
    else
        err = fetch_part_find_records(read, part->hw, part->max_bytes);
    found->is_urgent |= is_scarce && found->ranges > 0;
    return err;
}

/* Returns true if this follower's log may differ from the leader's even below the high watermark. For
 * example, an old disk that was put back may have records that this replica had truncated. */
static bool may_have_diverged(const struct partition *p)
{
    const struct replication *rep = partition_replication(p);

    if (rep->role == ROLE_LEADER || rep->in_isr)
        return false;
    return !partition_is_verified(p) && !partition_agrees_with_leader(p);
}

/* Reads one partition for a consumer. E_OK without records means that the consumer is to wait, to truncate
 * (part->diverging), or to ask another replica (part->nearest). */
static enum err consumer_read(const struct fetch_read *read)
{
    struct fetch_part *part = read->part;
    const struct partition *p = read->partition;
    bool in_log = part->offset >= part->log_start && part->offset <= partition_end(p);

    if (may_have_diverged(p))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (partition_replication(p)->role == ROLE_FOLLOWER) {
        if (redirect_to_leader(read))
            return E_NOT_LEADER_OR_FOLLOWER;
        partition_note_consumer(read->partition);
    }
    if (part->offset < part->log_start && partition_start_is_unconfirmed(p))
        return E_KAFKA_STORAGE_ERROR; /* clients retry */
    if (part->last_fetched_epoch >= 0) {
        const struct epoch_end end = partition_epoch_end(p, part->last_fetched_epoch);

        if (end.epoch < 0)
            return refuse_beyond_end(read);
        if (end.epoch < part->last_fetched_epoch || end.end < part->offset) {
            part->diverging = end;
            return E_OK;
        }
    }
    if (part->offset > partition_end(p))
        return refuse_beyond_end(read);
    if (!in_log && partition_replication(p)->role == ROLE_FOLLOWER)
        return E_NOT_LEADER_OR_FOLLOWER; /* the leader may have it */
    if (!in_log && part->offset >= partition_local_start(p))
        return E_OFFSET_OUT_OF_RANGE; /* the log has yet to follow the start in the metadata */
    if (in_log && part->offset > part->hw)
        return E_OK; /* the records haven't committed, so consumers don't see them yet */
    if (redirect_to_follower(read))
        return E_OK;
    if (in_log && part->offset == part->hw)
        return E_OK;
    if (in_log && partition_awaits_first_flush(p))
        return E_OK;
    return partition_error_for_consumer(p, find_records_within_limits(read));
}

const struct fetch_kind fetch_by_consumer = {.watches = WATCH_CONSUMER,
                                             .begin = consumer_begin,
                                             .authorize = consumer_authorize,
                                             .charge = consumer_charge,
                                             .read = consumer_read};
