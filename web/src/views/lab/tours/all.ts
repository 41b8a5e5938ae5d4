import { doubleVote, figure8, staleRead, unsyncedLeader } from './bugs';
import { crash, partition, replication, snapshot } from './data';
import { election, splitVote } from './elections';
import { membership } from './membership';
import type { Tour } from './tour';

/** In the order in which somebody new to it should take them. */
export const tours: readonly Tour[] = [election, replication, crash, partition, splitVote, snapshot, membership];

/** Recorded only: a shipped node cannot run without its safeguards. */
export const bugTours: readonly Tour[] = [figure8, staleRead, unsyncedLeader, doubleVote];
