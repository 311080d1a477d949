// The header's links to the node's status and metrics. A browser would follow them without the
// credentials, so a signed-in user gets the text in a dialog.

import { describeError, failureOf, send } from "./api.js";
import { byId, html, onButton, render } from "./dom.js";
import { isSignedIn } from "./session.js";

const dialog = /** @type {HTMLDialogElement} */ (byId("document"));

/** @type {(link: Element) => Promise<void>} */
async function show(link) {
  const response = await send("", link.getAttribute("href")).catch((error) => error);
  const error = failureOf(response);
  render(dialog, html("h2", link.textContent, html("button", { type: "button" }, "Close")),
    error ? html("p.error", describeError(error)) : html("pre", { tabindex: 0 }, response.text));
  dialog.showModal();
}

export function bindDocuments() {
  onButton("document", () => dialog.close());
  for (const link of document.querySelectorAll("header a")) {
    link.addEventListener("click", (event) => {
      if (isSignedIn()) {
        event.preventDefault();
        show(link);
      }
    });
  }
}
