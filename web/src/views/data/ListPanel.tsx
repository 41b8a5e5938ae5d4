import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { isAdmin } from '../../auth/session';
import { count } from '../../recording/words';
import { href } from '../../route';
import { ActionButton } from '../../ui/ActionButton';
import { Icon } from '../../ui/icons';
import { Button, Empty } from '../../ui/parts';
import type { Address, Search } from './address';
import { nameOf, toRoute, type Key } from './bytes';
import { Filter } from './Filter';
import { folderKeysMax, stepsOf, type Row } from './folders';
import { KeyName } from './KeyName';
import { countKeys, survey, type Listing, type Survey } from './store';
import { TroubleNote } from './TroubleNote';
import type { Trouble } from './trouble';

export interface ListPanelProps extends Address {
  hasFolders: boolean;
  listing: Listing | null;
  trouble: Trouble | null;
  isLoading: boolean;
  /** How often each row has changed before our eyes. */
  lit: ReadonlyMap<Key, number>;
  /** Number of the page, from 1. */
  page: number;
  linkTo: (key: Key) => string;
  onFind: (found: Pick<Address, 'prefix' | 'search'>) => void;
  onFolders: (hasFolders: boolean) => void;
  onNext: () => void;
  onBack: () => void;
  onLook: () => void;
}

export function ListPanel(props: ListPanelProps) {
  const { prefix, listing, trouble, isLoading, page } = props;
  const folder = stepsOf(prefix).steps.at(-1) ?? '';
  const surveyed = useSurvey(props);
  const hasNext = listing !== null && listing.next !== null;
  return (
    <section class="panel list-panel" aria-label="Keys" aria-busy={isLoading}>
      <div class="filter">
        <Filter address={props} folder={folder} onFind={props.onFind} />
        <Button look="quiet" pressed={props.hasFolders} label="Group keys into folders at their slashes" icon="folder" onClick={() => props.onFolders(!props.hasFolders)} />
        <Button look="quiet" icon="refresh" label="Refresh" onClick={props.onLook} />
      </div>
      {trouble && <TroubleNote trouble={trouble}><Button onClick={props.onLook}>Refresh</Button></TroubleNote>}
      {surveyed && surveyed.folders.length > 0 && (
        <nav class="later-folders small" aria-label="Folders on later pages">
          <span class="soft">Folders on later pages:</span>
          {surveyed.folders.map((key) => <a key={key} class="cut" href={href('data', toRoute(key))}><KeyName name={key.slice(folder.length)} /></a>)}
        </nav>
      )}
      {listing && (listing.rows.length > 0 ? <Rows {...props} listing={listing} folder={folder} /> : <Nothing prefix={prefix} search={props.search} listing={listing} />)}
      {!listing && !trouble && <p class="faint">Reading…</p>}
      <footer>
        {listing && <Total key={`${listing.told ?? listing.revision} ${prefix}`} listing={listing} prefix={prefix} surveyed={surveyed} />}
        <span class="push" />
        {(page > 1 || hasNext) && (
          <>
            <span class="small soft">Page {count(page)}</span>
            <Button look="quiet" icon="back" label="Previous page" disabled={page === 1} onClick={props.onBack} />
            <Button look="quiet" icon="forward" label="Next page" busy={!listing} disabled={listing?.next === null} onClick={props.onNext} />
          </>
        )}
      </footer>
    </section>
  );
}

/** Counts the keys of a listing that is incomplete, and looks for folders behind a page that has none. */
function useSurvey({ listing, prefix, hasFolders, isLoading }: ListPanelProps): Survey | null {
  const [found, setFound] = useState<{ of: string; survey: Survey | null } | null>(null);
  const of = listing?.isMore && !isLoading ? JSON.stringify([prefix, listing.revision, listing.next]) : '';
  useEffect(() => {
    if (!listing || !of) return;
    const stop = new AbortController();
    const wantsFolders = hasFolders && listing.rows.every((row) => row.kind === 'key');
    // After a failure the footer offers to count, which reports its own errors.
    survey(prefix, listing, wantsFolders, stop.signal).then((result) => setFound({ of, survey: result }), () => {});
    return () => stop.abort();
  }, [of]);
  return found?.of === of ? found.survey : null;
}

function Total({ listing, prefix, surveyed }: { listing: Listing; prefix: Key; surveyed: Survey | null }) {
  const [counted, setTotal] = useState<number | null>(null);
  const total = counted ?? (listing.told === undefined ? surveyed?.total ?? null : null);
  const revision = listing.told ?? listing.revision;
  if (listing.searched !== undefined) {
    return <span class="small soft">{count(listing.rows.length)} found in {keys(listing.searched)} at revision {count(revision)}</span>;
  }
  const isPartial = listing.isMore && total === null;
  return (
    <>
      <span class="small soft">{isPartial && 'At least '}{keys(total ?? listing.count)} at revision {count(revision)}</span>
      {isPartial && <ActionButton look="quiet" run={() => countKeys(prefix, revision).then(setTotal)}>Count</ActionButton>}
    </>
  );
}

function keys(number: number): string {
  return number === 1 ? '1 key' : `${count(number)} keys`;
}

const stepsShown = 16;

/** The folders above the keys that are shown; each is a link. */
export function Way({ prefix }: { prefix: Key }) {
  const { steps } = stepsOf(prefix);
  const first = Math.max(0, steps.length - stepsShown);
  return (
    <nav class="way" aria-label="Folders">
      <a href={href('data')} aria-current={steps.length === 0 ? 'true' : undefined}>{isAdmin.value ? 'All keys' : 'Readable keys'}</a>
      {first > 0 && <span>/ …</span>}
      {steps.map((step, index) => index >= first && (
        <>
          <span aria-hidden="true">/</span>
          <a key={step} href={href('data', toRoute(step))} aria-current={index === steps.length - 1 ? 'true' : undefined}>
            <KeyName name={step.slice(steps[index - 1]?.length ?? 0, -1) || ' '} />
          </a>
        </>
      ))}
    </nav>
  );
}

/** The list is one stop for the Tab key; arrows go through it. */
function move(event: TargetedKeyboardEvent<HTMLElement>): void {
  const links = [...event.currentTarget.querySelectorAll('a')];
  const at = links.indexOf(document.activeElement as HTMLAnchorElement);
  const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: links.length - 1 }[event.key];
  if (next === undefined) return;
  links[Math.max(0, Math.min(links.length - 1, next))]?.focus();
  event.preventDefault();
}

function Rows({ listing, folder, selected, lit, linkTo }: ListPanelProps & { listing: Listing; folder: Key }) {
  const [focused, setFocused] = useState<Key | null>(null);
  const stop = listing.rows.find((row) => row.key === (focused ?? selected))?.key ?? listing.rows[0]?.key;
  return (
    <div class="rows-box">
      <div class="rows-head small" aria-hidden="true"><span>Name</span>{listing.rows.some((row) => row.kind === 'key') && <><span>Versions</span><span>Revision</span></>}</div>
      <ul class="plain rows" data-arrows aria-label="Keys and folders" onKeyDown={move}>
        {listing.rows.map((row) => (
          <li key={row.key} class={lit.has(row.key) ? 'changed' : ''}>
            <a
              href={row.kind === 'folder' ? href('data', toRoute(row.key)) : linkTo(row.key)}
              aria-current={row.key === selected ? 'true' : undefined} tabIndex={row.key === stop ? 0 : -1} onFocus={() => setFocused(row.key)}
            >
              {lit.has(row.key) && <span key={lit.get(row.key)} class="flash" />}
              <RowInside row={row} folder={folder} />
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}

function RowInside({ row, folder }: { row: Row; folder: Key }) {
  const name = row.key.slice(folder.length);
  if (row.kind === 'folder') {
    return (
      <>
        <Icon name="folder" />
        <span class="folder">
          <span class="cut"><KeyName name={name} /></span>
          <span class="inside">{row.count === null ? '' : row.count < folderKeysMax ? keys(row.count) : `${count(folderKeysMax)} or more keys`}</span>
        </span>
      </>
    );
  }
  return (
    <>
      <Icon name={row.lease === '0' ? 'key' : 'clock'} />
      <span class={`cut${row.isGone ? ' gone' : ''}`}>{name ? <KeyName name={name} /> : <i class="faint">the key {nameOf(row.key, 40)} itself</i>}{row.lease !== '0' && <span class="unseen">, with a lease</span>}</span>
      <span class="figure"><span class="unseen">versions: </span>{row.isGone ? 'deleted' : count(row.version)}</span>
      <span class="figure"><span class="unseen">revision: </span>{count(row.modRevision)}</span>
    </>
  );
}

function Nothing({ prefix, search, listing }: { prefix: Key; search: Search | null; listing: Listing }) {
  if (listing.searched !== undefined) {
    return <Empty title={listing.next === null ? 'No matching keys' : 'No matches so far'}>{listing.next !== null && <p>The next page continues the search.</p>}</Empty>;
  }
  if (search?.text) return <Empty title="No keys from here on"><p class="cut"><KeyName name={search.text} /></p></Empty>;
  if (!isAdmin.value) return <Empty title="No readable keys here"><p>Only keys that <a href={href('users')}>your roles</a> can read are listed.</p></Empty>;
  return (
    <Empty title={prefix ? 'No keys with this prefix' : 'The store is empty'}>
      {prefix ? <p class="cut"><KeyName name={prefix} /></p> : <p>Create the first key here, or with <code>kvorum put greeting hello</code>.</p>}
    </Empty>
  );
}
