# Read before jemalloc's Makefile (see .cargo/config.toml), which would compile every source three times, fully optimised.

# Only the position-independent objects are linked. The other archive gets one small member, since some `ar` refuse none.
override C_OBJS = src/pai.o
src/%.pic.o: CFLAGS += -g0 -fno-unroll-loops
# These only provide the names of symbols.
src/%.sym.o: CFLAGS += -g0 -Og
