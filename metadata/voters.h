/* Writes and reads the control batches of the metadata log, which say who the voters of the quorum are, and
 * who leads. Kafka can read all of these batches. There are two kinds: a *configuration* lists the voters,
 * and a *barrier* begins a new leader's epoch.
 *
 *     batch          records                     where
 *     configuration  KRaftVersion [KRaftVoters]  first in every log (epoch 1), second in every snapshot, and at each change
 *     barrier        LeaderChange                first in every later epoch
 *
 * A voter has two ids. The *node id* is Kafka's node.id. The *server id* is what the Raft library uses, and
 * it stands for one metadata directory of that node. The first voters of a cluster have the server id node.id
 * + 1, because Raft has no server 0. A voter that is added later has a server id that is derived from its
 * directory id.
 *
 * Every record has version 0, and the fields that Kafka defines hold node ids.
 *
 * KRaftVersion has kraft.version: at 0 the voters are fixed, and at 1 they can be added and removed
 * (KIP-853). weir adds tagged fields to this record, which hold the whole configuration
 * (proto/schema/KRaftVersionRecord.msg). weir reads its configuration only from this record.
 *
 * KRaftVoters repeats the configuration for Kafka. The record omits a voter that is still catching up,
 * because Kafka would count that voter's vote. With kraft.version 0 the record is absent: Kafka then takes
 * the voters from its settings, and can't write a snapshot if its log names voters.
 *
 * Kafka's controllers write these two records without weir's tagged fields, and with kraft.version 0 not at
 * all. In Kafka's logs, KRaftVoters may come alone, and both records may follow a LeaderChange in the same
 * batch.
 *
 * Loop:   any.
 * Memory: plain structs, nothing to free. */
#pragma once
#include "metadata/batches.h"

enum { VOTERS_MAX = 7, VOTER_NAME_MAX = 255 };

/* A voter's role in Raft. Only VOTER_VOTES counts towards a majority. The numbers are stored in the files. */
enum voter_role { VOTER_VOTES, VOTER_STANDBY, VOTER_SPARE };

/* The address of a voter's controller listener. Only Kafka's nodes look this address up in the metadata log.
 * All fields are zero if the address isn't known. */
struct voter_endpoint {
    char listener[VOTER_NAME_MAX + 1];
    char host[VOTER_NAME_MAX + 1];
    uint16_t port;
};
/* Builds an endpoint. Returns an endpoint of all zeros if the port is 0, or if `listener` or `host` is empty,
 * is too long or contains a NUL. */
struct voter_endpoint voter_endpoint_of(struct slice listener, struct slice host, uint16_t port);
struct image;
/* Returns the address that the controller `node` has registered for this listener, or an endpoint of all
 * zeros if it has registered none. */
struct voter_endpoint registered_voter_endpoint(const struct image *image, int32_t node,
                                                const char *listener);

struct voter {
    int32_t server_id;
    int32_t node;
    struct uuid directory_id; /* zero if the directory isn't known */
    enum voter_role role;
    struct voter_endpoint endpoint; /* recorded only with kraft.version 1 */
};

struct voters {
    int n;
    int16_t kraft_version;
    /* True if this list of voters was read from records that Kafka's controllers wrote. weir's Raft can't use
     * such a list as its configuration. */
    bool written_by_kafka;
    /* True if Kafka's list has more than VOTERS_MAX voters, so that `v` has only the first ones. Those are
     * enough for a broker to find the leader. */
    bool is_partial;
    struct voter v[VOTERS_MAX];
    /* Used only with fixed voters (kraft.version 0), while a voter's disk is being replaced: the voter's old
     * directory was removed from this list, and its new directory isn't added yet. The value is that voter's
     * node id + 1, or 0 if no disk is being replaced. */
    int32_t awaited;
    /* Two Raft indexes (numbers of batches in the metadata log) from a snapshot's header. `index` is that of
     * the snapshot's last batch, and `configuration_index` that of the batch with this list of voters. Both
     * are 0 if the list was read from the log, and not from a snapshot. */
    int64_t index;
    int64_t configuration_index;
};

/* Returns the Raft server id of one of the cluster's first voters, which is node + 1. */
int32_t voter_initial_server_id(int32_t node);
/* Returns the Raft server id of a voter that is added later. The id is derived from the directory id, and has
 * 31 bits, of which the highest is set. */
int32_t voter_added_server_id(const struct uuid *directory_id);
/* voters_index_by_server() finds a voter by its Raft server id, and voters_index_by_node() by its node id.
 * Both return the voter's index in voters->v, or -1 if there is no such voter. */
int voters_index_by_server(const struct voters *voters, int32_t server_id);
int voters_index_by_node(const struct voters *voters, int32_t node);
/* Returns the index in voters->v of the voter with this node id and this directory, or -1. A voter whose
 * directory id isn't recorded (zero) matches any directory. */
int voters_index_by_directory(const struct voters *voters, int32_t node, const struct uuid *directory_id);
/* Counts the voters with the role VOTER_VOTES. */
int voters_count_voting(const struct voters *voters);
/* Returns true if `server_id` is the only voter with the role VOTER_VOTES. */
bool voters_is_only_voter(const struct voters *voters, int32_t server_id);

/* voters_write_batch() appends a control batch that lists the voters, and voters_record_count() returns how
 * many offsets that batch takes. barrier_write_batch() appends the LeaderChange batch that begins an epoch,
 * which takes one offset; its `leader` is a Raft server id. */
int voters_record_count(const struct voters *voters);
void voters_write_batch(const struct batch_place *at, const struct voters *voters, struct arena *a,
                        struct bytes *out);
void barrier_write_batch(const struct batch_place *at, int32_t leader, const struct voters *voters,
                         struct arena *a, struct bytes *out);

/* Returns true if the batch holds a configuration of voters, even a malformed one. */
bool is_voters_batch(const struct batch_content *c);
/* Returns true if the batch is a barrier: the LeaderChange record that starts an epoch. */
bool is_barrier_batch(const struct batch_content *c);
/* Reads the voters from a control batch that weir has written. Returns E_MALFORMED for an invalid batch.
 * Returns E_UNSUPPORTED_VERSION if the batch has a newer version, was written by Kafka, or has too many
 * voters. */
enum err voters_read(const struct batch_content *c, struct arena *a, struct voters *out);
/* Like voters_read(), but for a batch that is still encoded. */
enum err voters_parse_batch(struct slice batch, struct heap *h, struct voters *out);
/* Reads the voters from a control batch that Kafka has written, each with its first endpoint, into *out.
 * Returns E_NOENT if weir has written the batch, or if the batch names no voters. The other errors are
 * E_UNSUPPORTED_VERSION and E_MALFORMED. After any error, *out is unchanged. */
enum err voters_read_kafka(const struct batch_content *c, struct arena *a, struct voters *out);
/* Returns true if the batch begins with a KRaftVersion or KRaftVoters record that Kafka has written. */
bool is_kafka_voters_batch(const struct batch_content *c, struct arena *a);
/* Returns true if a weir controller can start from the snapshot that these voters were read from. Returns
 * false if Kafka has written the list of voters or the snapshot, because the snapshot then lacks weir's own
 * list of voters, or the Raft indexes (weir's numbers of the batches). */
bool voters_have_raft_place(const struct voters *voters);
