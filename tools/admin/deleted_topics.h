/* What `weir topics undelete`, `weir topics list-deleted` and `weir topics purge` share: their requests to the
 * controller and the brokers, and the choice of one deleted topic.
 *
 * Loop:   the main thread. Memory: results come from session_arena().
 * Errors: a function that returns NULL or false has printed an error. */
#pragma once
#include "proto/schema/KeptLogs.h"
#include "proto/schema/UndeleteTopic.h"
#include "tools/client/session.h"

typedef struct UndeleteTopicResponse_Topic deleted_topic;

#define FLAG_DELETED_TOPIC_ID                                                                                \
    {                                                                                                        \
        "topic-id", 0, FLAG_TEXT, "ID", NULL, NULL,                                                          \
            "the id of the deleted topic, if several have had its name"                                      \
    }

/* Returns true if the error goes away when an election has ended, or a broker has caught up. */
bool error_is_temporary(enum err err);

/* Sends the request to the controller, and repeats it while no controller responds. The caller handles the
 * response's own error. */
const struct UndeleteTopicResponse *deleted_topics_ask(struct tool *t, const struct UndeleteTopicRequest *in);

/* Returns the deleted topics that the command's argument or --topic-id names, or all if it has neither. */
const struct UndeleteTopicResponse *deleted_topics_find(struct tool *t);
/* Like deleted_topics_find(), but fails unless exactly one topic is meant. A topic that is being undeleted
 * comes before the others of its name. */
const deleted_topic *deleted_topic_choose(struct tool *t);

struct broker_log {
    int32_t broker;
    struct KeptLogsResponse_Log log;
};
struct broker_logs {
    VECTOR(struct broker_log);
};
/* Asks all running brokers which logs they have kept of the deleted topic `id`, or of all topics if `id` is
 * zero. A broker that doesn't respond counts as having none. */
bool kept_logs_ask(struct tool *t, struct uuid id, struct broker_logs *out);
