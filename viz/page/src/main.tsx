import { render } from "preact";
import { App } from "./app.tsx";
import { findSource } from "./source.ts";
import { Store } from "./store.ts";
import { rememberTheme } from "./theme.ts";

const place = document.getElementById("app");
if (place) {
  rememberTheme();
  place.textContent = "";
  const store = new Store(findSource());
  render(<App store={store} />, place);
  store.open();
}
