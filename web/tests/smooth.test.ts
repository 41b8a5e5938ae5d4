import { expect, test } from 'vitest';
import { smoothed, stacked } from '../src/views/health/smooth';

test('smoothing neither fills a gap nor reaches across it', () => {
  expect(smoothed([0, 3, 6, null, 100, 200])).toEqual([3, 3, 3, null, 150, 150]);
});

test('a stack goes on above a node that is down, and has a gap only where nothing is known', () => {
  expect(stacked([[1, null, null], [2, 2, null], [4, null, null]])).toEqual([[1, 0, null], [3, 2, null], [7, 2, null]]);
});
