/* The states of a transaction, as its coordinator stores them and as tools show them. */
#pragma once

/* The numbers are those in Kafka's records. */
enum transaction_status {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_STATUSES
};
enum { TRANSACTION_STATE_NAMES = 8 }; /* with the two transient states that only Kafka uses */

/* Returns Kafka's name for a state, such as "Ongoing", or NULL if the number is unknown. */
const char *transaction_state_name(int state);
