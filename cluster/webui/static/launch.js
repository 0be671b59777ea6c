// Runs a command on the cluster. This page is its framework.

import {cluster, taskKey} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {isOver} from './format.js';
import {frameworkPages} from './frameworks.js';
import {link, to} from './parts.js';
import {records} from './recordio.js';
import {asJSON, request, submit} from './request.js';
import {servicesOf} from './services.js';

/** The maximum time for which a task can continue after this page, its framework, has disconnected. */
const times = /** @type {[string, string][]} */ ([['3600', 'an hour'], ['86400', 'a day'], ['604800', 'a week'], ['2592000', '30 days']]);

/** Opens the dialog for a command. */
export function launch() {
  const marathon = servicesOf('marathon').length > 0 ? '#/apps' : frameworkPages().filter(({name}) => /marathon/i.test(name)).map(({url}) => `${url}/#/new`)[0];
  ask({
    title: 'Run a command', button: 'Run', wide: true,
    about: ['Runs once, on any agent with enough resources. ', marathon ? ['To run an image or keep a service running, create ', link(marathon, 'an app'), '.'] :
      ['To run images and services, start Marathon with ', h('code', null, 'troupe marathon'), ' or ', h('code', null, 'troupe local --marathon'), '.']],
    fields: [
      field('command', 'Command', {rows: 3, required: true, spellcheck: 'false', placeholder: 'echo hello; sleep 60'}),
      h('div', {class: 'fields'},
        field('name', 'Name', {hint: 'Empty: derived from the command.'}),
        field('user', 'User', {value: 'root', required: true, hint: 'A user on the agent’s host.'}),
        field('role', 'Role', {value: '*', required: true}),
        field('cpus', 'CPUs', {type: 'number', min: 0.01, step: 'any', value: 0.1, required: true}),
        field('mem', 'Memory in MB', {type: 'number', min: 32, step: 'any', value: 64, required: true}),
        field('limit', 'Time limit', {options: times, value: '86400'})),
    ],
    async act(values, say, left) {
      const job = new Job(values);
      await job.run(say, left);
      location.hash = to('tasks', job.framework, job.id);
    },
  });
}

/** A framework that launches one task. It disconnects when the task is running, and the task continues. */
class Job {
  /** @param {FormData} values */
  constructor(values) {
    this.command = typed(values, 'command');
    this.name = typed(values, 'name') || (this.command.length > 40 ? `${this.command.slice(0, 39)}…` : this.command);
    this.id = `${this.name.replace(/[^\w.]+/g, '-')}.${Date.now().toString(36)}`;
    this.user = typed(values, 'user');
    this.role = typed(values, 'role');
    this.limit = Number(typed(values, 'limit'));
    /** @type {[string, number][]} */
    this.needs = [['cpus', Number(typed(values, 'cpus'))], ['mem', Number(typed(values, 'mem'))]];
    this.framework = '';
    this.stream = '';
    this.launched = false;
  }

  /** @param {any} call @param {AbortSignal} [signal] */
  post(call, signal) {
    return request('/api/v1/scheduler', {
      method: 'POST', signal, body: JSON.stringify({...call, ...this.framework && {framework_id: {value: this.framework}}}),
      headers: {...asJSON, ...this.stream && {'Mesos-Stream-Id': this.stream}},
    });
  }

  /** Returns when the task has been launched. @param {(text: string) => void} say @param {AbortSignal} left */
  async run(say, left) {
    say('Waiting for the master…');
    const connection = new AbortController();
    const response = await this.post({type: 'SUBSCRIBE', subscribe: {framework_info: {
      name: this.name, user: this.user, roles: [this.role], failover_timeout: this.limit, checkpoint: true,
      capabilities: [{type: 'MULTI_ROLE'}, {type: 'PARTITION_AWARE'}], hostname: location.hostname,
      labels: {labels: [{key: 'troupe.command', value: this.command}]}, // Its disconnection is not a problem.
    }}}, connection.signal);
    this.stream = response.headers.get('Mesos-Stream-Id') ?? '';
    await new Promise((resolve, reject) => {
      left.addEventListener('abort', () => {
        if (this.launched) return;
        this.post({type: 'TEARDOWN'}).catch(() => {}).finally(() => connection.abort());
        reject(new Error('Canceled.'));
      });
      records(response.body, (event) => {
        this.hear(event, say, resolve, () => connection.abort()).catch(reject);
      }).then(() => reject(new Error('The master closed the connection. Try again.')), reject);
    });
  }

  /** @param {any} event @param {(text: string) => void} say @param {(done: any) => void} launched @param {() => void} leave */
  async hear(event, say, launched, leave) {
    switch (event.type) {
      case 'SUBSCRIBED':
        this.framework = event.subscribed.framework_id.value;
        say('Waiting for an agent with enough resources…');
        break;
      case 'OFFERS':
        for (const offer of event.offers.offers) await this.consider(offer);
        if (!this.launched) say('No offered agent has enough resources. Waiting for others…');
        break;
      case 'ERROR':
        throw new Error(event.error.message);
      case 'UPDATE': {
        const {status} = event.update;
        launched(undefined);
        if (status.uuid) {
          await this.post({type: 'ACKNOWLEDGE', acknowledge: {agent_id: status.agent_id, task_id: status.task_id, uuid: status.uuid}});
        }
        if (isOver(status.state)) await this.post({type: 'TEARDOWN'});
        else if (status.state === 'TASK_RUNNING') remember(this.framework, this.id);
        else break;
        leave();
      }
    }
  }

  /** Launches the task on an offer with sufficient resources, and declines all others. @param {any} offer */
  async consider(offer) {
    const resources = this.launched ? undefined : this.take(offer.resources);
    if (!resources) {
      await this.post({type: 'DECLINE', decline: {offer_ids: [offer.id], filters: {refuse_seconds: 5}}});
      return;
    }
    this.launched = true;
    await this.post({type: 'ACCEPT', accept: {offer_ids: [offer.id], operations: [{type: 'LAUNCH', launch: {task_infos: [{
      name: this.name, task_id: {value: this.id}, agent_id: offer.agent_id, resources, command: {value: this.command},
    }]}}]}});
  }

  /** Selects the task's resources from the offered ones; undefined if they are not sufficient. @param {any[]} offered */
  take(offered) {
    const taken = [];
    for (const [name, need] of this.needs) {
      let missing = need;
      for (const resource of offered) {
        if (resource.name !== name || resource.disk || missing <= 0) continue;
        const value = Math.min(missing, resource.scalar.value);
        taken.push({...resource, scalar: {value}});
        missing -= value;
      }
      if (missing > 1e-6) return undefined;
    }
    return taken;
  }
}

/** The commands started by this browser. Their frameworks are torn down when they end, instead of after their failover timeout. */
const kept = 'troupe.jobs';

/** @returns {[string, string][]} */
const jobs = () => JSON.parse(localStorage.getItem(kept) ?? '[]');

/** Keeps the last hundred, because the cluster no longer knows some of the ended ones. @param {string} framework @param {string} task */
const remember = (framework, task) => localStorage.setItem(kept, JSON.stringify([...jobs(), [framework, task]].slice(-100)));

/** Tears down the frameworks of ended commands. Unknown ones are kept, because the page may not have read them yet, or their agent may return. */
export function tidy() {
  const all = jobs();
  const over = all.filter(([framework, id]) => {
    const task = cluster.tasks.get(taskKey(framework, id));
    return task && isOver(task.state);
  });
  if (over.length === 0) return;
  localStorage.setItem(kept, JSON.stringify(all.filter((job) => !over.includes(job))));
  for (const [framework] of over) {
    if (!cluster.frameworks.get(framework)?.completed) submit('/teardown', {frameworkId: framework}).catch(() => {});
  }
}
