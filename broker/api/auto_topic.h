/* Creates missing topics on behalf of a request: the topics that a Metadata request names
 * (auto.create.topics.enable), a coordinator's topic for FindCoordinator, and the internal topics of a
 * streams group.
 *
 * The request waits until the controller has decided, so the limits on requests also limit the creations in
 * progress. The response is built afterwards, so a Metadata response already lists the new topic. Kafka
 * doesn't wait, and returns UNKNOWN_TOPIC_OR_PARTITION first.
 *
 * Loop:   the request's loop. The callback `done` runs there, and at once if there is nothing to create.
 * Memory: from the request's arena. The topics' names aren't copied.
 * Always: a coordinator's topic gets the partitions, replicas and settings that the broker's settings name
 *         for it. If such a topic can't be created, the broker logs why. */
#pragma once
#include "base/err.h"
#include "broker/request/request.h"
#include "proto/schema/CreateTopics.h"

struct CreateTopicsRequest_CreatableTopic;
struct auto_topics;
struct auto_topics *auto_topics_new(struct request *r, int max);
/* Adds a topic that doesn't exist to those that auto_topics_create() will create. Each name may be added only
 * once. Returns E_INVALID_TOPIC_EXCEPTION or E_TOPIC_AUTHORIZATION_FAILED if the topic won't be created. */
enum err auto_topics_add(struct auto_topics *a, struct slice name);
/* Like auto_topics_add(), but with the partitions, replicas and settings of `topic` in place of the broker's
 * defaults. */
enum err auto_topics_add_configured(struct auto_topics *a,
                                    const struct CreateTopicsRequest_CreatableTopic *topic);
/* Adds a coordinator's internal topic, such as __consumer_offsets, to the topics that auto_topics_create()
 * will create. The client needs no permission to create that topic. */
void auto_topics_add_internal(struct auto_topics *a, struct slice name);
void auto_topics_create(struct auto_topics *a, void (*done)(struct request *r));
/* Returns the reason why the controller has refused the first topic that it refused, and sets *topic to that
 * topic's name. Returns NULL if no topic was refused. Call it after the callback of auto_topics_create() has
 * run. */
const char *auto_topics_first_refusal(const struct auto_topics *a, struct slice *topic);
