<!-- The home page's picture. It is HTML, so that it follows the theme's colours and stacks on a phone. -->
<template>
  <figure class="event-path" aria-label="The path of an event">
    <div class="stage">
      <strong>1. Your code fires it</strong>
      <div class="boxes transaction">
        <small>One database transaction</small>
        <div class="box">Your change <small>a new order</small></div>
        <div class="box owed">The event <small>orders.placed</small></div>
      </div>
    </div>
    <small class="arrow">commit</small>
    <div class="stage">
      <strong>2. A relay picks it up</strong>
      <div class="boxes">
        <div class="box owed">Relay <small>in your process or its own</small></div>
      </div>
    </div>
    <small class="arrow">deliver</small>
    <div class="stage">
      <strong>3. Each receiver handles it</strong>
      <div class="boxes">
        <div class="box succeeded">Send the receipt <small>succeeded</small></div>
        <div class="box succeeded">Reserve the stock <small>succeeded</small></div>
        <div class="box failed">Call a webhook <small>failed, and will be retried alone</small></div>
      </div>
    </div>
  </figure>
</template>

<style scoped>
.event-path { display: grid; gap: 12px; margin-top: 24px; text-align: center; }
.stage { display: grid; grid-template-rows: auto 1fr; gap: 12px; }
.boxes { display: grid; align-content: center; gap: 10px; }
.transaction { padding: 12px 16px 16px; border: 2px dashed var(--vp-c-text-3); border-radius: 12px; }
.box { padding: 8px 12px; border: 1px solid var(--vp-c-border); border-radius: 8px; background: var(--vp-c-bg-soft); font-weight: 600; }
.owed { border-color: var(--vp-c-brand-1); background: var(--vp-c-brand-soft); }
.succeeded { border-color: var(--vp-c-success-1); background: var(--vp-c-success-soft); }
.failed { border-color: var(--vp-c-warning-1); background: var(--vp-c-warning-soft); }
small { display: block; font-size: 14px; font-weight: 400; }
.arrow { align-self: center; }
.arrow::after { content: ""; display: block; width: 14px; height: 32px; margin: auto; background: var(--vp-c-text-2); clip-path: polygon(6px 0, 8px 0, 8px 65%, 100% 65%, 50% 100%, 0 65%, 6px 65%); }
@media (min-width: 860px) {
  .event-path { grid-template-columns: 1fr 80px 1fr 80px 1fr; }
  .arrow { margin-top: 12px; }
  .arrow::after { width: 100%; height: 14px; clip-path: polygon(0 6px, 85% 6px, 85% 0, 100% 50%, 85% 100%, 85% 8px, 0 8px); }
}
</style>
