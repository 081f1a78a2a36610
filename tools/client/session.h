/* Sends requests to a cluster from the main thread and waits for each response. It is the only way in which a
 * command talks to a broker.
 *
 *     const struct MetadataResponse *m;
 *
 *     if (!session_begin(t))
 *         return;
 *     m = session_send(t, client_any(), API_Metadata, session_request(t, API_Metadata));
 *     if (!m)
 *         return;                                 // tool_fail() has reported the error
 *
 * Loop:   the main thread calls. The client lives on a NET loop, which session_begin() starts and the end of
 *         the command stops.
 * Memory: requests and responses come from session_arena(), until session_reset_arena() or the end of the
 *         command. */
#pragma once
#include "proto/schema/Metadata.h"
#include "tools/cli/tool.h"

/* Starts a session with --bootstrap-server, or with --bootstrap-controller if that was given. Returns false
 * after printing an error. */
bool session_begin(struct tool *t);
/* Starts a session with t->options. Returns false if options.bootstrap isn't a list of host:port. */
bool session_open(struct tool *t);
/* Connects the session to other servers, with the same login. On an error it prints a message, and returns
 * false. */
bool session_move(struct tool *t, const char *servers, bool to_controllers);

/* Lends the session of `owner`, with its open connections, to the new tool `guest`, so that a process can run
 * many commands with one login. The guest's session_begin() then connects to nothing, and ignores the guest's
 * flags for the connection. `owner` must not be used until session_take_back(). */
void session_lend(struct tool *owner, struct tool *guest);
void session_take_back(struct tool *owner, struct tool *guest);

/* Returns the route for a request that changes metadata. Any broker forwards such a request, but of the
 * controllers only the active one accepts it. */
struct client_route session_controller_route(struct tool *t);
/* For a session with --bootstrap-controller: sends DescribeCluster to learn the controllers' addresses, so
 * that client_node() can reach each controller. Returns the finished call. */
const struct client_call *session_list_controllers(struct tool *t);

struct arena *session_arena(struct tool *t);
void *session_request(struct tool *t, int16_t api_key); /* Returns a new request with default values. */
/* Frees all requests and responses of the session so far. */
void session_reset_arena(struct tool *t);

/* Sends a request and returns the response. Returns NULL after printing an error. */
const void *session_send(struct tool *t, struct client_route route, int16_t api_key, const void *in);
/* session_list_brokers() and session_list_topics() send a Metadata request, which creates no topic. They
 * return the response, or NULL after printing an error. A NULL `name` asks for all topics. */
const struct MetadataResponse *session_list_brokers(struct tool *t);
const struct MetadataResponse *session_list_topics(struct tool *t, const char *name);
/* Returns the URL of a broker's schema registry, allocated in t->arena. Any user may ask for it. Returns NULL
 * if the broker has no registry, or if the broker can't be asked; in that case *why has the reason. Prints no
 * error. */
const char *session_find_registry(struct tool *t, const char **cluster_id, const char **why);
/* Sends a request and returns the finished call. Prints no error if the request has failed. */
struct client_call *session_try(struct tool *t, struct client_route route, int16_t api_key, const void *in);
/* Sends several requests at once: call session_queue_call() for each, then session_wait(). After that,
 * tool_response_or_fail() returns the responses. Read call->err instead if an error shouldn't end the
 * command. */
struct client_call *session_queue_call(struct tool *t, struct client_route route, int16_t api_key,
                                       const void *in);
void session_wait(struct tool *t);
/* Sends a call that the caller has initialised, and waits for the response. */
void session_call(struct tool *t, struct client_call *call);
/* Sends `n` calls at once, and waits for all of them. `n` must be at least 1. */
void session_call_all(struct tool *t, struct client_call *calls, int n);

/* A command handles a temporary error, such as a coordinator that is moving, by running its whole action
 * again:
 *
 *     do
 *         action(t);                  // if (is_temporary(err) && session_schedule_retry(t)) return;
 *     while (session_should_repeat(t));
 *
 * session_schedule_retry() ends the action as tool_fail() does, but prints nothing. It returns false if the
 * command's timeout is over; the caller must then report the error. If a retry was scheduled,
 * session_should_repeat() restarts the session and returns true. */
bool session_schedule_retry(struct tool *t);
bool session_should_repeat(struct tool *t);
/* Calls session_schedule_retry() if the error says that another broker leads the partition now, and returns
 * its result. */
bool session_retry_if_leader_moved(struct tool *t, int16_t code);
/* Prints t->out, waits `ms`, and starts the session afresh: with new connections, without the old requests
 * and responses, and with the error cleared. */
void session_restart(struct tool *t, int ms);

/* Sets the address at which later requests connect to the node. An existing connection to the node stays in
 * use until it closes. */
void session_set_node_address(struct tool *t, int32_t node, struct slice host, uint16_t port);
void session_forget_leaders(struct tool *t); /* forgets the cached partition leaders */
/* session_watch_node() begins to watch a node. session_has_reconnected() returns true once a new connection
 * to that node has been opened since then. */
void session_watch_node(struct tool *t, int32_t node);
bool session_has_reconnected(struct tool *t);
void session_pause(struct tool *t, int ms);
int64_t session_now(struct tool *t); /* Returns the monotonic time in nanoseconds. */
