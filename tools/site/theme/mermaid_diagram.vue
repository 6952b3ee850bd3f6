<script lang="ts">
// Mermaid's prebuilt script, so that the build need not bundle it. Only pages with a diagram load it.
import mermaidUrl from "mermaid/dist/mermaid.min.js?url";

let loaded: Promise<unknown> | undefined;
let count = 0;

async function draw(source: string, isDark: boolean): Promise<string> {
  await (loaded ??= new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src: mermaidUrl, onload, onerror }));
  }));
  const theme = isDark ? "dark" : "neutral";
  globalThis.mermaid.initialize({ startOnLoad: false, theme, flowchart: { useMaxWidth: false } });
  return (await globalThis.mermaid.render(`diagram-${count++}`, source)).svg;
}
</script>

<script setup lang="ts">
import { useData } from "vitepress";
import { ref, watchPostEffect } from "vue";

const props = defineProps<{ source: string }>();
const { isDark } = useData();
const svg = ref("");
watchPostEffect(async () => svg.value = await draw(props.source, isDark.value));
</script>

<template>
  <div class="diagram" v-html="svg" />
</template>
