import { expect, test } from 'vitest';
import { smoothed, stacked } from '../src/views/health/smooth';

test('smoothing neither fills a gap nor reaches across it', () => {
  expect(smoothed([0, 3, 6, null, 100, 200])).toEqual([3, 3, 3, null, 150, 150]);
});

test('the top of a stack is the total of what is known', () => {
  expect(stacked([[1, 1], [2, null], [4, 4]])).toEqual([[1, 1], [3, null], [7, 5]]);
});
