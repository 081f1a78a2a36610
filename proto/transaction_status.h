/* The states of a transaction, as its coordinator stores them and as tools show them. */
#pragma once

/* The states of a transaction. Their numbers are the same as in Kafka's records in __transaction_state. */
enum transaction_status {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_STATUSES
};
/* The number of states that have a name, including two transient states that only Kafka uses. */
enum { TRANSACTION_STATE_NAMES = 8 };

/* Returns Kafka's name for a state, such as "Ongoing", or NULL if the number is unknown. */
const char *transaction_state_name(int state);
