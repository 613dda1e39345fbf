<script setup>
import { useRouter } from "vue-router";
import "tidings-inbox";

const router = useRouter();

function follow(event) {
  if (!event.detail.path) return;
  event.preventDefault();
  router.push(event.detail.path);
}
</script>

<template>
  <tidings-inbox url="https://notify.example.com" token-url="/inbox-token" @tidings-click="follow" />
</template>
