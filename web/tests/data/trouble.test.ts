import { expect, it } from 'vitest';
import { Refusal } from '../../src/node';
import { problemOf, troubleOf } from '../../src/views/data/trouble';

const problem = (name: string) => new Refusal('words of the node', 503, { type: `urn:kvorum:problem:${name}` });

it('both interfaces of a node are understood', () => {
  expect(problemOf(problem('no-leader'))).toBe('no-leader');
  expect(problemOf(new Refusal('etcdserver: no leader', 503, {}))).toBe('no-leader');
  expect(problemOf(new Refusal('etcdserver: mvcc: database space exceeded', 429, {}))).toBe('space-exceeded');
  expect(problemOf(new Error('x'))).toBe('');
});

it('a write without an answer may have been applied, a read is only late', () => {
  const lost = new Refusal('The node is not responding.', 0);
  expect(troubleOf(lost, true)).toMatchObject({ isUnknown: true });
  expect(troubleOf(lost, true).text).toContain('may have been applied');
  expect(troubleOf(lost, false)).toMatchObject({ isUnknown: false });
  expect(troubleOf(problem('outcome-unknown'), true).isUnknown).toBe(true);
  expect(troubleOf(new Refusal('etcdserver: request timed out', 503, {}), false).title).toBe('No majority responded');
});

it('what is not known is said in the node’s words', () => {
  expect(troubleOf(problem('something-new'), true).text).toBe('words of the node');
});
