import { endOfPrefix, fromBase64, keyOfText, nameOf, toBase64 } from '../data/bytes';

export const accessNames = { READ: 'Read', WRITE: 'Write', READWRITE: 'Read and write' } as const;
export const scopeNames = { prefix: 'Prefix', key: 'Single key', range: 'Range', all: 'All keys' } as const;

export type Access = keyof typeof accessNames;
export type Scope = keyof typeof scopeNames;

/** As in etcd's JSON: keys are base64, and default values are omitted. */
export interface Permission {
  permType?: Access;
  key?: string;
  range_end?: string;
}

export function permissionOf(permType: Access, scope: Scope, keyText: string, endText: string): Permission {
  const key = scope === 'all' ? '\0' : keyOfText(keyText);
  const end = { prefix: endOfPrefix(key), key: '', range: keyOfText(endText) || '\0', all: '\0' }[scope];
  if (scope === 'range' && end !== '\0' && end <= key) throw new Error('The end must come after the first key.');
  return { permType, key: toBase64(key), range_end: toBase64(end) };
}

/** The permission that a grant would replace with less access: a role has one permission for each range. */
export function narrowedBy(granted: Permission, held: readonly Permission[]): Permission | undefined {
  if (granted.permType === 'READWRITE') return undefined;
  return held.find((one) => one.key === granted.key && (one.range_end ?? '') === granted.range_end && (one.permType ?? 'READ') !== granted.permType);
}

/** "Read: prefix shop/" */
export function describePermission(permission: Permission): string {
  return `${accessNames[permission.permType ?? 'READ']}: ${describeKeys(fromBase64(permission.key ?? ''), fromBase64(permission.range_end ?? ''))}`;
}

function describeKeys(key: string, end: string): string {
  if (end === '') return `key ${nameOf(key)}`;
  if (end === '\0') return key <= '\0' ? 'all keys' : `keys from ${nameOf(key)}`;
  return end === endOfPrefix(key) ? `prefix ${nameOf(key)}` : `keys from ${nameOf(key)} up to, but excluding, ${nameOf(end)}`;
}
