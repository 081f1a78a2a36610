/* Which program a node runs. A cluster has both while it moves from Kafka to weir, or back. A node's supported features tell them apart.
 * It may change its program at any restart, so ask again for each registration or connection.
 *
 * Files outlive the program that wrote them. Two flags tell their past, and have the same names everywhere:
 *     written_by_kafka    Kafka has written this log, directory or record last
 *     from_kafka          Kafka has used this directory or cluster at some time, and may come back to it */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct ApiVersionsResponse;
struct BrokerRegistrationRequest;
struct feature_range;
struct image;
struct image_broker;

enum node_program { PROGRAM_UNKNOWN, PROGRAM_KAFKA, PROGRAM_WEIR };
const char *node_program_name(enum node_program p); /* "Kafka" or "weir"; NULL: unknown */

enum node_program program_of_features(const struct feature_range *features, int n); /* of a registration */
enum node_program program_of_node(const struct image *image, int32_t node); /* unknown: it isn't registered */
enum node_program program_of_peer(const struct ApiVersionsResponse *versions); /* unknown for NULL */

/* True for a release of weir before 0.3.0. The active controller doesn't register such a broker, and a node doesn't start while one is
 * unfenced. */
bool broker_is_too_old(const struct image_broker *b);
bool registration_is_too_old(const struct BrokerRegistrationRequest *req);
