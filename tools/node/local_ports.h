/* Finds free ports on 127.0.0.1. */
#pragma once
#include <stdbool.h>

enum { REGISTRY_PORT = 8081 }; /* where clients expect a schema registry */

/* Returns a socket, or -1 if something listens on the port. Until it listens itself, the socket keeps no node from the port. */
int bind_port(int port);
bool are_ports_free(int first, int end);
