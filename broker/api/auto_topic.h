/* Creates missing topics: those that a Metadata request names (auto.create.topics.enable), a coordinator's
 * topic for FindCoordinator, and the internal topics of a streams group.
 *
 * The request waits until the controller has decided, so the limits for requests also limit the creations in
 * progress. The response is built afterwards, so Metadata lists the new topic. Kafka doesn't wait, and returns
 * UNKNOWN_TOPIC_OR_PARTITION first.
 * Loop:   the request's loop. `done` runs there, at once if there is nothing to create.
 * Memory: from the request's arena; names are lent.
 * Always: topics of coordinators get the partitions, replicas and settings that the broker's settings name. If such a
 *         topic can't be created, the log says why. */
#pragma once
#include "base/err.h"
#include "broker/request/request.h"
#include "proto/schema/CreateTopics.h"

struct CreateTopicsRequest_CreatableTopic;
struct auto_topics;
struct auto_topics *auto_topics_new(struct request *r, int max);
/* Adds a topic that doesn't exist. Each name may be added only once.
 * E_INVALID_TOPIC_EXCEPTION, E_TOPIC_AUTHORIZATION_FAILED: the topic won't be created. */
enum err auto_topics_add(struct auto_topics *a, struct slice name);
/* The same, with these partitions, replicas and settings in place of the broker's defaults. */
enum err auto_topics_add_configured(struct auto_topics *a,
                                    const struct CreateTopicsRequest_CreatableTopic *topic);
/* Adds a coordinator's internal topic. The client needs no permission to create it. */
void auto_topics_add_internal(struct auto_topics *a, struct slice name);
void auto_topics_create(struct auto_topics *a, void (*done)(struct request *r));
/* After `done`: returns why the controller refused *topic, or NULL if it refused none. */
const char *auto_topics_first_refusal(const struct auto_topics *a, struct slice *topic);
