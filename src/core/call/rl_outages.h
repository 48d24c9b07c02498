/* Unused: see ../net/rl_health.h. */
#ifndef RL_OUTAGES_H
#define RL_OUTAGES_H

typedef struct rl_outages {
	int unused;
} rl_outages;

#endif
