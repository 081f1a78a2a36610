/* The codes of UndeleteTopic, with which `weir topics undelete` brings back a deleted topic. */
#pragma once

/* While a topic is being undeleted, its restore.point is this text, followed by the deleted topic's id. */
#define UNDELETING_POINT "undeleting "

enum undelete_action {
    UNDELETE_DESCRIBE,
    UNDELETE_BEGIN, /* creates the topic again, closed to clients */
    UNDELETE_OPEN,  /* opens the topic to clients, and forgets the deleted topic */
    UNDELETE_PURGE  /* forgets the deleted topic, so that the brokers remove its files */
};

/* Which logs an undeletion needs for each partition. */
enum undelete_demand {
    /* The logs of all in-sync replicas whose brokers run, which must have every acknowledged record. A broker
     * needs a moment to put its logs away, so the command demands this first. */
    DEMAND_ALL_LOGS,
    DEMAND_ALL_RECORDS, /* logs that are sure to have every acknowledged record */
    DEMAND_NOTHING      /* whatever is left */
};

/* An undeleted topic begins with a leader epoch that is a multiple of this number, and that exceeds the epochs
 * of its name. The epochs from one multiple to the next are one "life" of a log. Producers' sequence numbers
 * count only within one life, because the producers may have written to another topic of that name in
 * between. Every batch has its leader epoch, so all replicas agree on that without storing anything. */
enum { EPOCHS_PER_LIFE = 1000000 };
