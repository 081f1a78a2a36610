/* Which program a node runs. A cluster has both while it moves from Kafka to weir, or back. A node's supported features tell them apart.
 * It may change its program at any restart, so ask again for each registration or connection. */
#pragma once
#include <stdint.h>

struct ApiVersionsResponse;
struct feature_range;
struct image;

enum node_program { PROGRAM_UNKNOWN, PROGRAM_KAFKA, PROGRAM_WEIR };
const char *node_program_name(enum node_program p); /* "Kafka" or "weir"; NULL: unknown */

enum node_program program_of_features(const struct feature_range *features, int n); /* of a registration */
enum node_program program_of_node(const struct image *image, int32_t node); /* unknown: it isn't registered */
enum node_program program_of_peer(const struct ApiVersionsResponse *versions); /* unknown for NULL */
