import { addNode, removeNode } from '../../../lab/actions';
import { askJson } from '../../../node';

// The node that the membership tour adds. Its name is kept for the tab, so that it is also removed after a reload.

const storageKey = 'kvorum.tours.joiner';
/** A new process takes at most this long to become a member. */
const joinMax = 30_000;
const removeMax = 30_000;
/** After this long, a member of that name may be somebody else's. */
const ageMax = 900_000;
const pollInterval = 250;

interface Joiner {
  name: string;
  startedAt: number;
  hasJoined: boolean;
  /** Tells it from a later member of the same name. */
  id?: string;
}

let joiner = stored();

export async function addJoiner(owner: string): Promise<void> {
  await removeJoiner();
  keep({ name: await addNode(owner), startedAt: Date.now(), hasJoined: false });
}

export function noteMembers(members: readonly { name: string }[]): void {
  if (joiner && !joiner.hasJoined && members.some((member) => member.name === joiner?.name)) {
    keep({ ...joiner, hasJoined: true });
    isMember().catch(() => {}); // Notes its id.
  }
}

/** Removes it from the cluster, first waiting for it to join if it is still starting. Returns its name. */
export async function removeJoiner(): Promise<string | undefined> {
  let removed: string | undefined;
  const deadline = Date.now() + joinMax + removeMax;
  while (joiner) {
    const { name, startedAt, hasJoined } = joiner;
    if (await isMember()) {
      removed = name;
      // It is refused while another change, such as its promotion, is in progress.
      await removeNode(name).catch((error: unknown) => { if (Date.now() > deadline) throw error; });
    } else if (hasJoined || Date.now() > startedAt + joinMax) {
      keep(null);
      break;
    }
    await new Promise((resolve) => setTimeout(resolve, pollInterval));
  }
  return removed;
}

/** The page is closing: there is time for one request. */
export function abandonJoiner(): void {
  if (joiner?.hasJoined) removeNode(joiner.name).catch(() => {});
}

async function isMember(): Promise<boolean> {
  const { members } = await askJson<{ members: { name: string; id: string }[] }>('v1/members');
  const found = members.find(({ name, id }) => name === joiner?.name && id === (joiner.id ?? id));
  if (found && joiner) keep({ ...joiner, hasJoined: true, id: found.id });
  return found !== undefined;
}

function stored(): Joiner | null {
  try {
    const found = JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as Joiner | null;
    return typeof found?.name === 'string' && Date.now() - found.startedAt < ageMax ? found : null;
  } catch {
    return null;
  }
}

function keep(value: Joiner | null): void {
  joiner = value;
  try {
    if (value) sessionStorage.setItem(storageKey, JSON.stringify(value));
    else sessionStorage.removeItem(storageKey);
  } catch {
    // Storage is disabled: only this page knows the node.
  }
}
