/* The tests of batches that also run on real daemons, as a whole program. */
#include "../../dropin/host_programs/batches.c"
#include "../../dropin/host_programs/programs/main.c"
