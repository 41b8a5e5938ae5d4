import { render } from 'preact';
import './ui/tokens.css';
import './ui/base.css';
import { App, ExportedTours } from './app';
import { startSession } from './auth/session';
import { takeList } from './clusters/Clusters';
import { startKeys } from './keys';
import { startLive } from './live';
import { catchUp } from './missed';
import { startTheme } from './theme';
import { startClickGuard } from './ui/action';
import { startUnloadGuard } from './ui/unsaved';
import { isExport } from './views/learn/source';

startTheme();
startKeys();
startClickGuard();
startUnloadGuard();
if (!isExport) {
  takeList();
  startSession();
  startLive((gap, since) => void catchUp(gap, since));
}
render(isExport ? <ExportedTours /> : <App />, document.getElementById('app') as HTMLElement);
