/* The version of this build, as nodes and tools report it. */
#pragma once

#define WEIR_VERSION_TEXT "0.5.0"
