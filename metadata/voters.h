/* The control batches of the metadata log: who votes, and who leads. Kafka reads them all.
 *
 *     batch          records                     where
 *     configuration  KRaftVersion [KRaftVoters]  first in every log (epoch 1), second in every snapshot, and at each change
 *     barrier        LeaderChange                first in every later epoch
 *
 * Every record has version 0, and Kafka's fields have node ids.
 *
 * KRaftVersion has kraft.version (0: the voters are fixed; 1: they can be added and removed). Its tagged fields are ours, and hold the
 * whole configuration (proto/schema/KRaftVersionRecord.msg). weir reads only this record.
 *
 * KRaftVoters repeats the configuration for Kafka. It omits a voter that is still catching up, because Kafka would count its vote. With
 * kraft.version 0 the record is absent: Kafka takes fixed voters from its settings, and can't write a snapshot if its log names them.
 *
 * Kafka's controllers write these records without our tags, and with kraft.version 0 not at all. KRaftVoters may come alone, and both may
 * follow a LeaderChange in its batch.
 *
 * A voter has a node id and a server id. Raft uses the server id, which stands for one directory. For the first voters of a cluster it is
 * node.id + 1, because Raft has no server 0. For voters that are added later it is derived from the directory id.
 *
 * Loop: any. Memory: plain structs, nothing to free. */
#pragma once
#include "metadata/batches.h"

enum { VOTERS_MAX = 7, VOTER_NAME_MAX = 255 };

enum voter_role { VOTER_VOTES, VOTER_STANDBY, VOTER_SPARE }; /* as numbered in the files */

/* The controller listener of a voter. Only Kafka's nodes look it up in the log. All zero: not known. */
struct voter_endpoint {
    char listener[VOTER_NAME_MAX + 1];
    char host[VOTER_NAME_MAX + 1];
    uint16_t port;
};
/* Returns the zero endpoint if the port is 0, or a name is empty, too long or has a NUL. */
struct voter_endpoint voter_endpoint_of(struct slice listener, struct slice host, uint16_t port);
struct image;
/* Returns the endpoint with which a controller has registered that listener, or the zero endpoint. */
struct voter_endpoint registered_voter_endpoint(const struct image *image, int32_t node,
                                                const char *listener);

struct voter {
    int32_t server_id;
    int32_t node;
    struct uuid directory_id; /* zero: not known */
    enum voter_role role;
    struct voter_endpoint endpoint; /* recorded only with kraft.version 1 */
};

struct voters {
    int n;
    int16_t kraft_version;
    /* Kafka's controllers have named them, so they are no configuration for our Raft. */
    bool written_by_kafka;
    /* Kafka has more than VOTERS_MAX. The first ones are enough for a broker to find the leader. */
    bool is_partial;
    /* This configuration or an earlier one ended a takeover. Only 0.3.0 uses that, to allow delegation tokens. */
    bool from_kafka;
    struct voter v[VOTERS_MAX];
    /* Node id + 1 of a fixed voter whose old directory was removed and whose new one isn't added yet; 0: none. */
    int32_t awaited;
    /* From a snapshot's header: the Raft index of its last entry, and of this configuration. 0 in the log. */
    int64_t index;
    int64_t configuration_index;
};

int32_t voter_initial_server_id(int32_t node);                  /* the server id of an initial voter */
int32_t voter_added_server_id(const struct uuid *directory_id); /* 31 bits, the highest one set */
/* Return the voter's index in voters->v, or -1. */
int voters_index_by_server(const struct voters *voters, int32_t server_id);
int voters_index_by_node(const struct voters *voters, int32_t node);
/* The voter with this node id and this directory. A voter whose directory isn't recorded (zero) matches any. */
int voters_index_by_directory(const struct voters *voters, int32_t node, const struct uuid *directory_id);
int voters_count_voting(const struct voters *voters);                      /* how many vote */
bool voters_is_only_voter(const struct voters *voters, int32_t server_id); /* true: only this one votes */

/* voters_write_batch() appends a configuration, which takes voters_record_count() offsets. barrier_write_batch() appends a barrier, which
 * takes one; `leader` is a server id. */
int voters_record_count(const struct voters *voters);
void voters_write_batch(const struct batch_place *at, const struct voters *voters, struct arena *a,
                        struct bytes *out);
void barrier_write_batch(const struct batch_place *at, int32_t leader, const struct voters *voters,
                         struct arena *a, struct bytes *out);

/* Returns true if the batch holds a configuration of voters, even a malformed one. */
bool is_voters_batch(const struct batch_content *c);
/* Returns true if the batch is a barrier: the LeaderChange record that starts an epoch. */
bool is_barrier_batch(const struct batch_content *c);
/* E_MALFORMED; E_UNSUPPORTED_VERSION: of a newer version, written by Kafka, or with too many voters. */
enum err voters_read(const struct batch_content *c, struct arena *a, struct voters *out);
/* The same for an encoded batch. */
enum err voters_parse_batch(struct slice batch, struct heap *h, struct voters *out);
/* If Kafka has written this batch and it names voters, puts them into *out, each with its first endpoint, and returns E_OK. Otherwise *out
 * stays as it is. E_NOENT: the batch is weir's, or names no voters. E_UNSUPPORTED_VERSION. E_MALFORMED. */
enum err voters_read_kafka(const struct batch_content *c, struct arena *a, struct voters *out);
/* Returns true if the batch begins with a KRaftVersion or KRaftVoters record of Kafka's. */
bool is_kafka_voters_batch(const struct batch_content *c, struct arena *a);
/* Returns true if a controller can start from a snapshot with these voters. It can't if they, or the snapshot, come from Kafka. */
bool voters_have_raft_place(const struct voters *voters);
