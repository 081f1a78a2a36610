// The page of `weir ui`. The address chooses the view, such as #topics or #topic=NAME. VIEWS has them all.
//
// A view is a function from the parameters of the address and an AbortSignal to its elements. The signal ends the view's requests and
// timers when the user leaves it. Anybody can write an address, so opening one never changes the cluster, and runs no SQL that it contains.
import {connect, server} from './api.js';
import {clusterView} from './cluster.js';
import {failure, loading, tabLink} from './controls.js';
import {costView} from './cost.js';
import {eventsView} from './events.js';
import {groupView} from './group.js';
import {groupsView} from './groups.js';
import {loadView} from './load.js';
import {subjectView, subjectsView} from './schemas.js';
import {sqlView} from './sql.js';
import {streamsView} from './streams.js';
import {topicView} from './topic.js';
import {topicsView} from './topics.js';
import {userView, usersView} from './users.js';
import {button, fill, tag} from './shared/dom.js';
import {visible} from './shared/format.js';

// Each row has the parameter that chooses the view, the view, and its tab. The first row that fits counts, because #events&topic=NAME has two.
const VIEWS = [
  ['overview', clusterView, 'Overview'],
  ['load', loadView, 'Load'],
  ['cost', costView, 'Cost'],
  ['events', eventsView, 'Events'],
  ['topics', topicsView, 'Topics'],
  ['topic', topicView, 'Topics'],
  ['groups', groupsView, 'Groups'],
  ['group', groupView, 'Groups'],
  ['users', usersView, 'Users'],
  ['user', userView, 'Users'],
  ['subjects', subjectsView, 'Schemas'],
  ['subject', subjectView, 'Schemas'],
  ['streams', streamsView, 'Streams'],
  ['sql', sqlView, 'SQL'],
];
const TABS = VIEWS.filter(([, , tab], i) => tab !== VIEWS[i - 1]?.[2]);

const main = document.querySelector('main');
let current = new AbortController();

async function showView() {
  current.abort();
  current = new AbortController();
  const {signal} = current, parameters = new URLSearchParams(location.hash.slice(1));
  const [chosen, view, tab] = VIEWS.find(([key]) => parameters.has(key)) ?? VIEWS[0];

  document.title = `${visible(TABS.some(([key]) => key === chosen) ? tab : parameters.get(chosen))} · weir`;
  fill(document.getElementById('views'), TABS.map(([key, , title]) => tabLink({[key]: ''}, title, title === tab)));
  fill(main, loading()).focus({preventScroll: true});
  let content;
  try {
    await connect(signal);
    fill(document.getElementById('cluster'), server.readOnly && tag('plain', 'read-only'), ' ', server.cluster);
    content = await view(parameters, signal);
  } catch (error) {
    content = [failure(error), button('Try again', showView)];
  }
  if (!signal.aborted) fill(main, content);
}

addEventListener('hashchange', showView);
showView();
