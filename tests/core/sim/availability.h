/*
 * A quorum whose nodes are at unequal distances, without random faults. Each schedule has one plan, and the rules of
 * progress that belong to it. The rules of safety apply as everywhere.
 */
#ifndef AVAILABILITY_H
#define AVAILABILITY_H

/* Draws the plan and starts its processes. */
void availability_begin(void);

#endif
