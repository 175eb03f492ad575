// Zooms the timeline and selects moments. The page is whole without this script, which only shows and hides its parts.
// Times are ms since the first step.
(() => {
  'use strict';
  const one = selector => document.querySelector(selector);
  const each = selector => [...document.querySelectorAll(selector)];
  const timeOf = (element, name) => Number(element.style.getPropertyValue(name));

  const timeline = one('#timeline'), overlay = one('#overlay'), log = one('#log'), list = one('#list');
  const end = timeOf(timeline, '--end');
  const bars = each('.lanes .span').map(bar => ({bar, from: timeOf(bar, '--from'), to: timeOf(bar, '--to')}));
  const lines = each('#log li').map(line => ({line, at: Number(line.dataset.at)}));
  const first = one('.moment.first');
  const shortestView = 50, dragPixels = 5;
  const tickSteps = [10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 3e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5, 144e5, 864e5];
  let view = {from: 0, to: end}, current = first;

  // clock writes a time as its namesake in moments.go does.
  function clock(ms, decimals) {
    if (ms < 6e5) return (ms / 1000).toFixed(decimals) + ' s';
    const minutes = String(Math.floor(ms / 6e4) % 60).padStart(2, '0');
    const seconds = (ms % 6e4 / 1000).toFixed(decimals).padStart(decimals ? decimals + 3 : 2, '0');
    return `${Math.floor(ms / 36e5)}:${minutes}:${seconds}`;
  }

  function drawAxis() {
    const axis = one('#axis'), length = view.to - view.from, pixelsPerTick = 80;
    const step = tickSteps.find(step => step / length * axis.clientWidth >= pixelsPerTick) ?? length;
    const last = view.to - length * pixelsPerTick * 0.8 / axis.clientWidth;
    axis.replaceChildren();
    for (let at = Math.ceil(view.from / step) * step; at < last; at += step) {
      const tick = axis.appendChild(document.createElement('span'));
      tick.style.setProperty('--from', at);
      tick.textContent = clock(at, step < 100 ? 2 : step < 1000 ? 1 : 0);
    }
  }

  // showLog shows the lines of the view, and marks those of the selected moment. What brokers wrote while the
  // cleanup stopped them looks like an outage, so only the view of the whole run has it.
  function showLog() {
    const from = Number(current.dataset.from), to = Number(current.dataset.to);
    let shown = 0, firstMarked;
    for (const {line, at} of lines) {
      line.hidden = at < view.from || at > view.to && view.to - view.from < end;
      const isMarked = !line.hidden && current.id !== 'run' && at >= from && at <= to;
      line.classList.toggle('current', isMarked);
      shown += line.hidden ? 0 : 1;
      if (isMarked) firstMarked ??= line;
    }
    one('#log-count').textContent = lines.length ? `${shown} of ${lines.length} lines are in the period shown` : '';
    log.scrollTop = firstMarked ? firstMarked.offsetTop - 40 : 0;
  }

  function zoom(from, to) {
    const length = Math.round(Math.min(end, Math.max(shortestView, to - from)));
    from = Math.round(Math.max(0, Math.min(end - length, from)));
    view = {from, to: from + length};
    timeline.style.setProperty('--start', from);
    timeline.style.setProperty('--length', length);
    for (const curve of each('svg.curve')) curve.setAttribute('viewBox', `${from} 0 ${length} 100`);
    for (const {bar, from, to} of bars) bar.hidden = to < view.from || from > view.to;
    one('#period').textContent = `${clock(view.from, 2)} to ${clock(view.to, 2)}`;
    drawAxis();
    showLog();
  }

  function scale(factor) {
    const middle = (view.from + view.to) / 2, half = (view.to - view.from) * factor / 2;
    zoom(middle - half, middle + half);
  }

  function pan(share) {
    const by = (view.to - view.from) * share;
    zoom(view.from + by, view.to + by);
  }

  function place(band, from, to) {
    band.hidden = from === undefined;
    band.style.setProperty('--from', from);
    band.style.setProperty('--to', to);
  }

  function select(moment) {
    const data = moment.dataset, row = list.querySelector(`[data-moment="${moment.id}"]`);
    current = moment;
    for (const element of each('.current')) element.classList.remove('current');
    for (const element of each('[aria-current]')) element.removeAttribute('aria-current');
    for (const element of [moment, ...each(`.lanes a[href="#${moment.id}"]`)]) element.classList.add('current');
    place(one('#selection'), moment.id === 'run' ? undefined : data.from, data.to);
    place(one('#gap'), data.gapFrom, data.gapTo);
    zoom(Number(data.viewFrom), Number(data.viewTo));
    if (!row) return;
    row.setAttribute('aria-current', 'true');
    const top = row.getBoundingClientRect().top - list.getBoundingClientRect().top;
    if (top < 0 || top + row.offsetHeight > list.clientHeight) list.scrollTop += top - list.clientHeight / 3;
  }

  // reveal scrolls to the timeline unless it can be seen, with the beginning of the moment below it.
  function reveal() {
    const box = timeline.getBoundingClientRect(), momentPixels = 300;
    if (box.top < 0 || box.bottom + momentPixels > innerHeight) timeline.scrollIntoView();
  }

  function momentOf(id) {
    const element = document.getElementById(id);
    return element?.classList.contains('moment') ? element : undefined;
  }

  function go(moment) {
    if (location.hash !== '#' + moment.id) history.pushState(null, '', '#' + moment.id);
    select(moment);
    reveal();
  }

  function followFragment() {
    const moment = momentOf(location.hash.slice(1));
    if (moment || !location.hash) select(moment ?? first);
    if (!moment) return;
    list.querySelector(`summary[data-moment="${moment.id}"]`)?.parentElement.setAttribute('open', '');
    reveal();
  }

  const actions = {
    '+': () => scale(0.5), '=': () => scale(0.5), '-': () => scale(2), ArrowLeft: () => pan(-0.25),
    ArrowRight: () => pan(0.25), Escape: () => go(momentOf('run')),
  };

  addEventListener('click', event => {
    const target = event.target.closest('a[href], [data-moment], [data-key]');
    if (!target || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (target.dataset.key) return actions[target.dataset.key]();
    const moment = momentOf(target.dataset.moment ?? target.hash.slice(1));
    if (!moment) return;
    if (target.hash) event.preventDefault(); // The summary of a violation still has to unfold.
    go(moment);
  });

  addEventListener('keydown', event => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const rows = each('#list [data-moment]'), at = rows.indexOf(event.target);
    const next = at < 0 ? undefined : rows[at + {ArrowUp: -1, ArrowDown: 1}[event.key]];
    if (next) {
      next.focus({preventScroll: true});
      go(momentOf(next.dataset.moment));
    } else if (actions[event.key]) {
      actions[event.key]();
    } else {
      return;
    }
    event.preventDefault();
  });

  // swallowClick keeps the click that ends a drag on one bar from selecting that bar. Not every drag ends in a click, so
  // the next press ends the wait too. A timer would not do: a busy browser handles input first.
  function swallowClick() {
    const waiting = new AbortController(), options = {capture: true, signal: waiting.signal};
    addEventListener('click', click => {
      click.stopPropagation();
      click.preventDefault();
    }, options);
    for (const type of ['click', 'mousedown', 'keydown']) addEventListener(type, () => waiting.abort(), options);
  }

  // Dragging over the lanes zooms to the period between the two ends.
  one('.lanes').addEventListener('mousedown', down => {
    if (down.button !== 0) return;
    down.preventDefault();
    const box = overlay.getBoundingClientRect(), dragging = new AbortController();
    const timeAt = x => view.from + Math.min(1, Math.max(0, (x - box.left) / box.width)) * (view.to - view.from);
    const periodTo = event => [down.clientX, event.clientX].map(timeAt).sort((a, b) => a - b);
    addEventListener('mousemove', move => place(one('#drag'), ...periodTo(move)), {signal: dragging.signal});
    addEventListener('mouseup', up => {
      dragging.abort();
      place(one('#drag'));
      if (Math.abs(up.clientX - down.clientX) < dragPixels) return;
      swallowClick();
      zoom(...periodTo(up));
    }, {signal: dragging.signal});
  });

  addEventListener('hashchange', followFragment);
  addEventListener('resize', drawAxis);
  addEventListener('beforeprint', () => each('section > details').forEach(details => { details.open = true; }));
  addEventListener('load', followFragment); // after the browser has scrolled to the fragment
  document.documentElement.classList.add('scripted');
  select(first);
})();
