import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.resetModules();
});

test.each([
  { id: 'a1', remaining: [] },
  { id: 'b2', remaining: ['n6'] },
])('after a reload, a tour that added n6 with id a1 leaves $remaining of n6 with id $id', async ({ id, remaining }) => {
  const joiner = { name: 'n6', id: 'a1', hasJoined: true, startedAt: Date.now() };
  let members = [{ name: 'n6', id }];
  vi.stubGlobal('sessionStorage', { getItem: () => JSON.stringify(joiner), setItem: () => {}, removeItem: () => {} });
  vi.stubGlobal('fetch', async (url: string, { method }: RequestInit) => {
    if (method === 'DELETE') members = members.filter(({ name }) => !url.endsWith(`/v1/members/${name}`));
    return Response.json({ members });
  });
  const { removeJoiner } = await import('../src/views/lab/tours/joiner');
  await removeJoiner();
  expect(members.map(({ name }) => name)).toEqual(remaining);
});
