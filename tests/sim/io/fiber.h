/* Fibers give each loop its own stack, so that a file call can block in the middle of a callback and a crash can abandon it there. The
 * stacks are as small as those of real loops, so a stack overflow in the product fails the test.
 * One thread: fiber_enter() runs a fiber until it leaves; fibers don't nest. */
#pragma once
#include <stddef.h>

struct fiber;
struct fibers {
    struct fiber *spare;
    struct fiber *cur;
    void *main_sp;
    const void *main_bottom; /* this and the next two fields are for AddressSanitizer */
    size_t main_size;
    void *main_fake;
};
struct fiber *fiber_new(struct fibers *fs, void (*run)(void *arg), void *arg); /* run() never returns */
void fiber_enter(struct fibers *fs, struct fiber *f);
void fiber_leave(struct fibers *fs); /* called in a fiber: returns to fiber_enter() */
void fiber_drop(struct fibers *fs,
                struct fiber *f); /* abandons it wherever it is; not from inside the fiber */
void fibers_drop(struct fibers *fs);
