/* The private functions that io_uv_net.c and io_uv_sock.c share. These two files implement the sockets of
 * base/io.h. */
#pragma once
#include "base/system/io_uv_system.h"
#include <netinet/in.h>
#include <sys/socket.h>

/* poll_set() and poll_close() wrap libuv's uv_poll_start() and uv_close(), and must be used in their place.
 * libuv completes both operations only when it next runs, and a serving loop skips libuv unless the loop
 * knows that libuv has work. So the wrappers also make the event loop run libuv. */
void poll_set(uv_poll_t *poll, int events, uv_poll_cb on_event); /* If `events` is 0, polling stops. */
void poll_close(uv_poll_t *poll, uv_close_cb on_closed);

socklen_t addr_to_native(const struct addr *a, struct sockaddr_storage *to);
/* Registers a connection that no event loop owns, and returns the connection's "ticket": the number with
 * which a loop takes the connection over by sock_adopt(). `from` is the listener that accepted the
 * connection, or NULL if the connection moves from one loop to another. */
int ticket_add(struct io *io, const struct listener *from, int fd);
/* Removes the connection that ticket_add() has registered under this number, and returns the connection's
 * descriptor. Returns -1 if the connection was closed together with its listener. */
int ticket_take(struct io *io, int number);
/* Logs that a connection was refused because of `error`. Logs at most once a second, because clients may
 * retry at once. */
void connection_refused_log(struct loop *loop, int error);
void conns_close_all(struct loop *loop);
