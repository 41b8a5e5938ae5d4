import type { ComponentChildren } from 'preact';
import { ActionButton } from '../../ui/ActionButton';
import { Button } from '../../ui/parts';
import { paces, paceText, type TimePlayer } from './player';
import { saveFile, source } from './source';

export function Controls({ player, day, clock, onPlay, onNow, onPace, onStep, onStart, onOpen, children }: {
  player: TimePlayer; day: string; clock: (t: number) => string; onPlay: () => void; onNow: () => void; onPace: (pace: number) => void;
  onStep: (by: 1 | -1) => void; onStart: () => void; onOpen: () => void; children?: ComponentChildren;
}) {
  const isMoving = player.isPlaying || player.isNow;
  return (
    <div class="controls">
      <Button look="quiet" icon="start" label="To the beginning (Home)" onClick={onStart} />
      <Button look="quiet" icon="back" label="One event back (←)" onClick={() => onStep(-1)} />
      <Button icon={isMoving ? 'pause' : 'play'} label={isMoving ? 'Pause (Space)' : 'Play (Space)'} onClick={onPlay} />
      <Button look="quiet" icon="forward" label="One event forward (→)" onClick={() => onStep(1)} />
      <Button look="quiet" icon="end" label={player.isLive ? 'Now (N)' : 'To the end (N)'} onClick={onNow} />
      {day && <span class="day">{day}</span>}
      <output class="clock">{clock(player.shown)}</output>
      <label class="pace small">
        <span class="unseen">Speed</span>
        <input
          type="range" min={0} max={paces.length - 1} step={1} value={paces.indexOf(player.pace as 1)} aria-valuetext={paceText(player.pace)}
          onInput={(event) => onPace(paces[Number(event.currentTarget.value)] ?? 1)}
        />
        <span class="pace-text">{paceText(player.pace)}</span>
      </label>
      {children}
      <span class="push" />
      <ActionButton look="quiet" icon="save" run={() => saveFile(source.value)}>Save</ActionButton>
      <Button look="quiet" icon="open" onClick={onOpen}>Open a file</Button>
    </div>
  );
}
