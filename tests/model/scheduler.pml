/* A model of base/system/linux/io_uv_scheduler.c for the model checker spin: threads hand loops to each other, in all orders of events. Each atomic
 * block is one hold of the scheduler's lock, or one system call. test_scheduler.py sets these parameters:
 *
 *   LOOPS   the number of loops, and so of threads
 *   EVENTS  how many messages, timers and bytes in sockets arrive
 *   FLAW    weir's rules, or what is left out of them
 *
 * Any callback may block for ever. So wherever the model ends, each loop that isn't blocked must have handled all its events.
 * Time is left out: alarm_fd may fire whenever it is set, also too early, and a thread may leave whenever another is idle. A timer is a
 * message here, and the mailbox of io_uv_loop.c is one flag. Two wake-ups in vain are left out too, because they multiply the states: by an
 * alarm_fd that a stopped alarm has left set, and by a write to wake_fd that the other epoll has already reported. */

#define NONE          0
#define NO_ALARM      1 /* spare threads never join */
#define ONE_JOINS     2 /* the alarm isn't set again after it has rung */
#define NO_WAKE       3 /* a thread that makes a loop ready expects to run that loop itself */
#define NO_NEXT_TURN  4 /* an event during a turn is ignored */
#define WAKE_STOLEN   5 /* a busy thread that polls doesn't notice that it has taken an idle thread's wake-up */
#define LAST_LEAVES   6 /* a thread leaves although no other is idle, and sets no alarm */
#define EARLY_IGNORED 7 /* alarm_fd isn't set again after it has fired too early */
#define ALWAYS_JOINS  8 /* a spare thread joins whenever alarm_fd fires, although the alarm has been stopped */

#define SLEEPING 0
#define READY    1
#define RUNNING  2
#define WOKEN    3

/* under the lock */
byte state[LOOPS], n_idle, n_spare = LOOPS - 1;
bool has_socket_events[LOOPS], has_used_up_watch[LOOPS], is_wake_sent, is_alarm_set;
chan ready = [LOOPS] of { byte };

/* in the kernel */
bool wake_fd, alarm_fd, has_bytes[LOOPS], is_unwatched[LOOPS];

/* of the loops */
bool has_mail[LOOPS], is_blocked[LOOPS];
byte threads_in[LOOPS], events_left = EVENTS;

#define is_reported(i) (i < LOOPS && has_bytes[i % LOOPS] && (is_alone || !is_unwatched[i % LOOPS]))
#define any_event (wake_fd || is_reported(0) || is_reported(1) || is_reported(2))

inline make_ready(x) {
    if
    :: state[x] == SLEEPING -> state[x] = READY; ready ! x
    :: state[x] == RUNNING && FLAW != NO_NEXT_TURN -> state[x] = WOKEN
    :: else
    fi
}

/* The write to wake_fd follows outside the lock, in send_wake(). */
inline unlock() {
    needs_wake = n_idle > 0 && len(ready) > 0 && !is_wake_sent && (FLAW != NO_WAKE || _pid == 0);
    is_wake_sent = is_wake_sent || needs_wake;
    if
    :: is_alarm_set != (n_idle == 0 && n_spare > 0) -> is_alarm_set = !is_alarm_set; alarm_fd = is_alarm_set && FLAW != NO_ALARM
    :: else
    fi
}

inline send_wake() {
    d_step { wake_fd = wake_fd || needs_wake; needs_wake = false }
}

inline choose(x) {
    if
    :: x = 0
    :: x = 1
    :: LOOPS > 2 -> x = 2
    fi
}

inline post(x) {
    atomic { choose(x); has_mail[x] = true; make_ready(x); x = 0; unlock() };
    send_wake()
}

proctype thread(bool is_spare) {
    byte l, i;
    bool needs_wake, is_idle, is_alone, polls, watches_again, got_wake, got[LOOPS];

    if
    :: is_spare -> goto spare
    :: else -> goto work
    fi;
spare:
    atomic { alarm_fd -> alarm_fd = false };
    if
    :: atomic { !is_alarm_set && FLAW != ALWAYS_JOINS -> goto spare }
    :: atomic { is_alarm_set && FLAW == EARLY_IGNORED -> goto spare } /* With weir's rules, firing too early changes nothing. */
    :: atomic { is_alarm_set || FLAW == ALWAYS_JOINS -> n_spare--; is_alarm_set = true; alarm_fd = FLAW != ONE_JOINS; goto work }
    fi;

work:
    /* The lock is free here, which the code doesn't allow. That only adds orders of events. */
    if
    :: atomic { len(ready) > 0 ->
                ready ? l; assert(state[l] == READY); state[l] = RUNNING; polls = has_socket_events[l];
                watches_again = has_used_up_watch[l]; has_socket_events[l] = false; has_used_up_watch[l] = false; unlock() };
       send_wake();
       d_step { threads_in[l]++; assert(threads_in[l] == 1); has_mail[l] = false; has_bytes[l] = has_bytes[l] && !polls };
       if
       :: atomic { events_left > 0 -> events_left-- }; post(i)
       :: skip
       fi;
       if
       :: is_blocked[l] = true; false
       :: skip
       fi;
       is_unwatched[l] = is_unwatched[l] && !watches_again;
       d_step {
           threads_in[l]--;
           i = state[l]; state[l] = SLEEPING;
           if
           :: i == WOKEN -> make_ready(l)
           :: else
           fi;
           i = 0; l = 0; polls = false; watches_again = false
       }
    :: atomic { len(ready) == 0 && (n_idle > 0 || FLAW == LAST_LEAVES) ->
                n_spare++;
                if
                :: FLAW != LAST_LEAVES -> unlock()
                :: else
                fi };
       send_wake(); goto spare
    :: atomic { len(ready) == 0 || n_idle == 0 ->
                is_idle = len(ready) == 0; is_alone = n_spare == LOOPS - 1; n_idle = n_idle + is_idle; unlock() };
       send_wake();
       d_step { !is_idle || any_event ->
                assert(!(is_idle && is_alone) || n_spare == LOOPS - 1); /* rule 5 */
                got_wake = wake_fd; wake_fd = false;
                for (i : 0 .. LOOPS - 1) { got[i] = is_reported(i); is_unwatched[i] = is_unwatched[i] || got[i] && !is_alone };
                i = 0 };
       d_step {
           n_idle = n_idle - is_idle;
           is_wake_sent = is_wake_sent && !(got_wake && (is_idle || FLAW != WAKE_STOLEN));
           for (i : 0 .. LOOPS - 1) {
               if
               :: got[i] -> has_socket_events[i] = true; has_used_up_watch[i] = has_used_up_watch[i] || !is_alone;
                            make_ready(i); got[i] = false
               :: else
               fi
           };
           i = 0; got_wake = false; is_idle = false; is_alone = false
       }
    fi;
    goto work
}

/* Other threads and the network. When nothing can move any more, it judges. */
init {
    byte i;
    bool needs_wake;

    atomic { for (i : 0 .. LOOPS - 1) { run thread(i > 0) }; i = 0 };
    do
    :: atomic { events_left > 0 -> events_left-- }; post(i)
    :: atomic { events_left > 0 -> events_left--; choose(i); has_bytes[i] = true; i = 0 }
    :: break
    od;
    timeout;
    d_step { for (i : 0 .. LOOPS - 1) { assert(is_blocked[i] || !(has_mail[i] || has_bytes[i])) }; i = 0 }
}
