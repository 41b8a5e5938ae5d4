import { render } from 'preact';
import './ui/tokens.css';
import './ui/base.css';
import { App } from './app';
import { startSession } from './auth/session';
import { takeList } from './clusters/Clusters';
import { startKeys } from './keys';
import { startLive } from './live';
import { catchUp } from './missed';
import { startTheme } from './theme';

takeList();
startTheme();
startKeys();
startSession();
startLive((gap, since) => void catchUp(gap, since));
render(<App />, document.getElementById('app') as HTMLElement);
