/* Threads that do slow work for one NET loop: they resolve host names and log in by Kerberos. Each piece of work has a
 * thread to itself, so that a slow name server delays only the lookups that need it.
 * Loop:   the NET loop. host_lookup_stop() may run on any loop once no work is in progress.
 * Memory: the caller keeps the lookup, its `host` and its `v` (the buffer for the addresses) until `done` is called.
 *         Idle threads are reused. */
#pragma once
#include "base/io.h"

struct lookup_thread;
struct slow_work;
struct host_lookups {
    struct io *io;
    struct loop *net;
    struct lookup_thread *idle;
    int max;                        /* threads at a time; more work waits for its turn. 0: no limit */
    int n;                          /* threads that work now */
    struct slow_work *first, *last; /* waiting for a thread */
    bool starved;                   /* the last thread could not be started, which was logged */
};

/* A blocking job of any kind, for example a step of a login. */
struct slow_work {
    /* filled by the caller */
    void (*run)(struct slow_work *w);  /* on the thread */
    void (*done)(struct slow_work *w); /* afterwards, on the NET loop */
    /* the result */
    bool no_thread; /* no thread could be started, so `run` didn't run; a retry may succeed */
    /* private */
    struct slow_work *next;
    struct host_lookups *threads;
    struct lookup_thread *thread;
    struct msg msg;
};
void slow_work_start(struct host_lookups *threads, struct slow_work *w);

struct lookup {
    /* filled by the caller */
    const char *host;
    uint16_t port;
    struct addr *v;
    int max;
    void (*done)(struct lookup *l);
    /* the result */
    enum err err;
    int n;
    /* private */
    struct slow_work work;
};

void host_lookup_start(struct host_lookups *lookups, struct lookup *l);
void host_lookup_stop(struct host_lookups *lookups);
