/* Finds out whether a node runs Kafka or weir. A cluster has nodes of both programs while it migrates from
 * Kafka to weir, or back. The features that a node supports tell the two programs apart. A node may change
 * its program at any restart, so ask again for each registration or connection.
 *
 * Files outlive the program that wrote them. Two flags describe where files come from, and have the same
 * names throughout the code:
 *     written_by_kafka    Kafka was the last to write this log, directory or record
 *     from_kafka          Kafka has used this directory or cluster at some time, and may come back to it */
#pragma once
#include <stdint.h>

struct ApiVersionsResponse;
struct BrokerRegistrationRequest;
struct feature_range;
struct image;
struct image_broker;

enum node_program { PROGRAM_UNKNOWN, PROGRAM_KAFKA, PROGRAM_WEIR };
/* Returns "Kafka" or "weir", or NULL for PROGRAM_UNKNOWN. */
const char *node_program_name(enum node_program p);

/* Returns the program of a node that has registered with these `n` supported features. */
enum node_program program_of_features(const struct feature_range *features, int n);
/* Returns the program that a node runs, or PROGRAM_UNKNOWN if the node isn't registered. */
enum node_program program_of_node(const struct image *image, int32_t node);
/* Returns the program that has sent this ApiVersions response, or PROGRAM_UNKNOWN if `versions` is NULL. */
enum node_program program_of_peer(const struct ApiVersionsResponse *versions);

/* Returns true if the broker runs a release of weir before 0.3.0. The active controller refuses to register
 * such a broker, and a node doesn't start while such a broker is unfenced. 0.3.0 isn't supported either, but
 * its registration can't be told from that of 0.4.0. */
bool broker_is_too_old(const struct image_broker *b);
bool registration_is_too_old(const struct BrokerRegistrationRequest *req);
