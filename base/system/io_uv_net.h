/* The private functions that io_uv_net.c and io_uv_sock.c share. These two files implement the sockets of
 * base/io.h. */
#pragma once
#include "base/system/io_uv_system.h"
#include <netinet/in.h>
#include <sys/socket.h>

/* Use poll_set() and poll_close() in place of uv_poll_start() and uv_close(). libuv completes both operations
 * only in its next run, and a serving loop runs libuv only when it knows of a reason. These wrappers give the
 * loop that reason. */
void poll_set(uv_poll_t *poll, int events, uv_poll_cb on_event); /* If `events` is 0, polling stops. */
void poll_close(uv_poll_t *poll, uv_close_cb on_closed);

socklen_t addr_to_native(const struct addr *a, struct sockaddr_storage *to);
/* Registers a connection that no loop owns, and returns its ticket, which is the number for sock_adopt().
 * `from` is the listener that accepted the connection, or NULL if the connection moves from one loop to
 * another. */
int ticket_add(struct io *io, const struct listener *from, int fd);
/* Removes the ticket with this number, and returns the descriptor of its connection. Returns -1 if the
 * connection was closed together with its listener. */
int ticket_take(struct io *io, int number);
/* Logs that a connection was refused because of `error`. Logs at most once a second, because clients may
 * retry at once. */
void connection_refused_log(struct loop *loop, int error);
void conns_close_all(struct loop *loop);
