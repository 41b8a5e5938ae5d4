import { isAdmin } from '../../auth/session';
import { count } from '../../recording/words';
import { href } from '../../route';
import { Badge } from '../../ui/parts';
import { Panel, useReader } from '../../ui/reader';
import { CopyButton } from '../../ui/toast';
import { keyOfText } from '../data/bytes';
import { KeyName } from '../data/KeyName';
import { say } from '../health/figures';
import { bestBackup, readOften, revisionOf, type Archive, type Backup, type Backups } from './api';
import { span, When } from './When';

/** What can be restored, and how, as far as the running nodes know. */
export function BackupPanels() {
  const result = useReader(readOften<Backups>('dashboard/backups'), []);
  const silent = result.found?.silent ?? [];
  return (
    <>
      {silent.length > 0 && <p class="notice calm">Not reached, so not included: {silent.join(', ')}.</p>}
      <Panel title="Archive" result={result}>
        {({ archive, time }) => archive ? <ArchiveFacts archive={archive} now={time} />
          : <p role="status">No archive. With <code>--archive</code>, the cluster can be restored to any second.</p>}
      </Panel>
      <Panel title="Scheduled backups" result={result}>
        {({ backups }) => backups.length > 0 ? <ScheduledBackups backups={backups} />
          : <p role="status">No node takes backups. <code>--backup-dir</code> schedules them.</p>}
      </Panel>
      {(result.found?.archive || Boolean(result.found?.backups.length)) && (
        <p class="soft">
          {isAdmin.value
            ? <>A restore creates a new cluster. Stop all nodes, move their data directories away, and run the same command for each, adding its <code>--config-file</code> or its flags. </>
            : 'Only root sees the commands that restore. '}
          <a href={href('manual', 'docs/guide/backup.md', 'restore')}>The backup guide</a> has the steps.
        </p>
      )}
    </>
  );
}

function Command({ title, text }: { title: string; text: string | null }) {
  return text && <><dt>{title}</dt><dd class="command"><code>{text}</code><CopyButton text={text} label={`Copy the command: ${title}`} /></dd></>;
}

function ArchiveFacts({ archive, now }: { archive: Archive; now: string }) {
  const { node, location, newest, missing, problem } = archive;
  const trouble = !archive.is_writing ? 'No leader that writes the archive was reached.'
    : problem ? `${node} cannot write: ${problem}`
    : archive.is_postponed ? 'The next full backup waits for the end of the migration.'
    : archive.revision === null ? 'Current changes cannot be restored until a full backup is complete.' : null;
  return (
    <dl>
      <dt>Location</dt>
      <dd><KeyName name={keyOfText(location)} /></dd>
      <dt>State</dt>
      <dd>{trouble ? <><Badge tone="bad">attention</Badge> {trouble}</> : `${node} writes it.`}</dd>
      <dt>Restorable to</dt>
      <dd>
        {newest ? <><When time={newest.time} now={now} />, revision {count(newest.revision)}{!archive.is_writing && `, as far as ${node} knows`}</>
          : 'No running node knows of a restorable moment.'}
      </dd>
      <dt>Gaps</dt>
      <dd>
        {missing.map(({ after, reason }) => (
          <p key={`${after.timeline} ${after.time}`}>
            <Badge tone="warn">gap</Badge> From revision {count(after.revision)} at <When time={after.time} now={now} /> to the next full backup: {reason}.
          </p>
        ))}
        <p class="soft">{missing.length > 0 ? 'The running nodes noticed these' : 'The running nodes noticed none'} since they started. Only a listing of the archive finds all.</p>
      </dd>
      <Command title="List periods and gaps" text={archive.list} />
      <Command title="Restore" text={archive.restore} />
    </dl>
  );
}

function ScheduledBackups({ backups }: { backups: Backup[] }) {
  const best = bestBackup(backups);
  return (
    <>
      {!best && <p role="status">No running node has its last backup in its directory. <code>kvorum backup list DIRECTORY</code> finds older or moved ones.</p>}
      {best && (
        <dl>
          <dt>Newest</dt>
          <dd>{summaryOf(best)}, on {best.node}. <span class="soft">Every node restores from this one file, so copy it to the others.</span></dd>
          <Command title="Restore" text={best.restore} />
        </dl>
      )}
      <article>
        <h3>Each node’s last backup</h3>
        <dl>{backups.map((one) => <BackupFacts key={one.node} backup={one} />)}</dl>
      </article>
    </>
  );
}

function BackupFacts({ backup }: { backup: Backup }) {
  const { node, directory, interval_seconds: interval, file, problem } = backup;
  return (
    <>
      <dt>{node}</dt>
      <dd>
        {file === null ? 'none yet' : summaryOf(backup)}
        {backup.is_missing && <> <Badge tone="warn">gone</Badge> The file is no longer in the directory.</>}
        {problem && <> <Badge tone="bad">failing</Badge> {problem}</>}
        <p class="soft">every {span(interval)} into <KeyName name={keyOfText(directory)} /></p>
      </dd>
    </>
  );
}

function summaryOf(backup: Backup): string {
  const { size_bytes: size, age_seconds: age } = backup;
  return [`revision ${count(revisionOf(backup))}`, size && say(size, 'bytes'), age !== null && `${span(age)} ago`].filter(Boolean).join(', ');
}
