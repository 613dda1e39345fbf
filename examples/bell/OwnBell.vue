<script setup>
import { onMounted, onUnmounted, shallowRef } from "vue";
import { Inbox } from "tidings-inbox";

const getToken = async () => (await fetch("/inbox-token")).json();
const inbox = new Inbox({ url: "https://notify.example.com", getToken });
const state = shallowRef(inbox.getState());
let unsubscribe;
onMounted(() => { unsubscribe = inbox.subscribe((next) => { state.value = next; }); });
onUnmounted(() => unsubscribe?.());
</script>

<template>
  <button @click="inbox.open()">{{ state.counts.unread }} unread</button>
  <ul><li v-for="item in state.items" :key="item.id">{{ item.title }}</li></ul>
</template>
