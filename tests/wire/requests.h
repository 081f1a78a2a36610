/* Builds the requests that many tests send. Name the API, and only those options that matter to the test:
 *
 *     in = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t", .partitions = 3);
 *     out = node_request(w, 0, 12, WIRE_BUILD(&w->requests[0], Fetch, .topic = "t", .offset = 5));
 *
 * WIRE_BUILD() is for a connection (tests/sim/clients/connection.h). Produce has a builder of its own, in
 * tests/sim/clients/produce_request.h.
 *
 * An option that you leave out is 0, false or NULL. Its comment says if that stands for a default. All other
 * fields of the request have the defaults of Kafka's schema. For an odd request, such as a topic with 0
 * partitions, change the request after it is built.
 *
 * Memory: the request lives in the arena, with copies of all its names and lists.
 * Order:  C evaluates the options in no fixed order, so at most one of them may draw a random number. */
#pragma once
#include "metadata/ids.h"
#include "metadata/image.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/UpdateFeatures.h"

/* Returns a pointer to the API's request, such as a struct FetchRequest. */
#define BUILD_REQUEST(arena, api, ...) build_##api(arena, (struct api##_options){__VA_ARGS__})

/* ---- Topics ---- */

struct CreateTopics_options {
    const char *topic;
    int topics;           /* creates this many topics instead of one: "t" gives t0, t1, … */
    int partitions;       /* 0: one; -1: the broker's default */
    int replicas;         /* 0: one; -1: the broker's default */
    struct ids brokers;   /* instead of `replicas`: every partition is assigned to these brokers */
    const char *settings; /* "name=value,name=value" */
    int timeout_ms;       /* 0: a minute */
    bool validate_only;
};
struct CreateTopicsRequest *build_CreateTopics(struct arena *a, struct CreateTopics_options o);
/* Adds a setting to the request's first topic. Unlike in `settings`, the value may contain commas. */
void add_topic_setting(struct arena *a, struct CreateTopicsRequest *in, const char *name, const char *value);

struct CreatePartitions_options {
    const char *topic;
    int partitions; /* the new total */
    int timeout_ms; /* 0: a minute */
};
struct CreatePartitionsRequest *build_CreatePartitions(struct arena *a, struct CreatePartitions_options o);

struct DeleteTopics_options {
    const char *topic; /* NULL: by its id */
    struct uuid topic_id;
    int timeout_ms; /* 0: a minute */
    int version;    /* in which you will send it, because version 6 has moved the names; 0: the newest */
};
struct DeleteTopicsRequest *build_DeleteTopics(struct arena *a, struct DeleteTopics_options o);

struct Metadata_options {
    const char *topic; /* NULL: all topics */
    bool may_create;   /* allows the broker to create a missing topic */
};
struct MetadataRequest *build_Metadata(struct arena *a, struct Metadata_options o);

/* ---- Records and offsets ---- */

struct Fetch_options {
    const char *topic;    /* up to version 12 */
    struct uuid topic_id; /* from version 13 on */
    int partition;
    int partitions; /* reads this many partitions, from `partition` on; 0: one */
    int64_t offset;
    int max_wait_ms;
    int min_bytes;
    int max_bytes;           /* 0: no limit */
    int partition_max_bytes; /* 0: 1 MiB */
    bool read_committed;
    int32_t follower;       /* the id of the broker that fetches, from version 15 on; 0: a consumer */
    int64_t follower_epoch; /* that broker's epoch */
};
struct FetchRequest *build_Fetch(struct arena *a, struct Fetch_options o);

enum { TIMESTAMP_OF_LATEST = -1, TIMESTAMP_OF_EARLIEST = -2 };

/* The request is a consumer's. */
struct ListOffsets_options {
    const char *topic;
    int partition;
    int partitions;    /* searches this many partitions, from `partition` on; 0: one */
    int64_t timestamp; /* in ms, or TIMESTAMP_OF_LATEST or TIMESTAMP_OF_EARLIEST */
    bool read_committed;
    int timeout_ms; /* for a search in the bucket; 0: the broker's default */
};
struct ListOffsetsRequest *build_ListOffsets(struct arena *a, struct ListOffsets_options o);

struct DeleteRecords_options {
    const char *topic;
    int partition;
    int64_t before; /* the offset at which the log shall start; -1: the high watermark */
    int timeout_ms; /* 0: the leader doesn't wait for its followers or the controller */
};
struct DeleteRecordsRequest *build_DeleteRecords(struct arena *a, struct DeleteRecords_options o);

struct OffsetCommit_options {
    const char *group;
    const char *member;   /* NULL: a client that is no member of the group */
    int32_t generation;   /* of that member, or its member epoch */
    const char *topic;    /* up to version 9 */
    struct uuid topic_id; /* from version 10 on */
    int partition;
    int partitions; /* commits for this many partitions, from `partition` on; 0: one */
    int64_t offset;
    struct slice metadata;
};
struct OffsetCommitRequest *build_OffsetCommit(struct arena *a, struct OffsetCommit_options o);

/* ---- What an operator changes ---- */

struct IncrementalAlterConfigs_options {
    enum config_resource type;
    const char *resource; /* NULL: "", which stands for all brokers */
    const char *name;
    const char *value; /* NULL: deletes the setting */
};
struct IncrementalAlterConfigsRequest *build_IncrementalAlterConfigs(
    struct arena *a, struct IncrementalAlterConfigs_options o);

struct AlterPartitionReassignments_options {
    const char *topic;
    int partition;
    struct ids brokers; /* none: cancels the reassignment */
    int timeout_ms;     /* 0: a minute */
};
struct AlterPartitionReassignmentsRequest *build_AlterPartitionReassignments(
    struct arena *a, struct AlterPartitionReassignments_options o);

struct ElectLeaders_options {
    const char *topic; /* NULL: all partitions of all topics */
    int partition;
    bool is_unclean; /* false: elects the preferred leader */
    int timeout_ms;  /* 0: a minute */
};
struct ElectLeadersRequest *build_ElectLeaders(struct arena *a, struct ElectLeaders_options o);

struct UpdateFeatures_options {
    const char *feature;
    int level;
    int upgrade_type; /* 0 or 1: an upgrade; 2: a safe downgrade; 3: an unsafe one */
    int timeout_ms;   /* 0: a minute */
    bool validate_only;
};
struct UpdateFeaturesRequest *build_UpdateFeatures(struct arena *a, struct UpdateFeatures_options o);
