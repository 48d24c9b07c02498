# Builds the simulation: the whole C core as it is, and the world around it. Used by tests/core/sim/run; by hand:
# make -C tests/core/sim OUT=/some/folder

OUT ?= $(CURDIR)/../../../.build/sim
# One spelling, whoever calls: the files that say what depends on a header hold it.
override OUT := $(abspath $(OUT))
SRC = ../../../src
CFLAGS = -std=gnu11 -O2 -g -U_FORTIFY_SOURCE -Wall -Wextra -Werror $(EXTRA_CFLAGS)
CPPFLAGS = $(patsubst %,-I%,$(wildcard $(SRC)/core/*/)) -I. -MMD -MP $(shell pkg-config --cflags hiredis lua5.1)
LDLIBS = $(shell pkg-config --libs hiredis lua5.1) -lpthread -lm

include world.mk
# See renewal.c.
wrapped += rl_thread_start rl_thread_rest rl_thread_leave_work rl_thread_resume_work
LDFLAGS = $(wrapped:%=-Wl,--wrap=%) $(EXTRA_LDFLAGS)

core := $(patsubst $(SRC)/core/%.c,$(OUT)/core/%.o,$(wildcard $(SRC)/core/*/*.c))
simulation := $(patsubst %.c,$(OUT)/%.o,$(wildcard *.c))

$(OUT)/sim: $(core) $(simulation)
	$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(OUT)/core/%.o: $(SRC)/core/%.c Makefile
	@mkdir -p $(@D)
	$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

$(OUT)/%.o: %.c Makefile | $(OUT)
	$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

$(OUT):
	mkdir -p $@

-include $(wildcard $(OUT)/*.d $(OUT)/core/*/*.d)
