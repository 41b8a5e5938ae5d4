import { signal } from '@preact/signals';
import { remembered } from '../../../remember';

/** Ids of the tours that this browser has played to their summary. */
export const finished = remembered<string[]>('tours.finished', [], (value) => Array.isArray(value) && value.every((id) => typeof id === 'string'));

/** The reader's predictions in the open tour, by step. */
export const guesses = signal<Readonly<Record<number, boolean>>>({});
