// Prints the card with an access key.
"use strict";

document.addEventListener("click", (event) => {
  if (!event.target.closest("[data-prints]")) return;
  for (const program of document.querySelectorAll("[data-secret] details")) program.open = true;
  print();
});
