<script setup>
import { ref } from "vue";
import OwnBell from "./OwnBell.vue";
import RouterBell from "./RouterBell.vue";

const isSignedIn = ref(true);
</script>

<template>
  <button @click="isSignedIn = !isSignedIn">{{ isSignedIn ? "Sign out" : "Sign in" }}</button>
  <template v-if="isSignedIn"><RouterBell /><OwnBell /></template>
  <h1>{{ $route.name }}</h1>
</template>
