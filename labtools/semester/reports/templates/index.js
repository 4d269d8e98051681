const rows = [...document.querySelectorAll("tr.row")];
const reportOf = new Map(rows.map((row) => [row, row.nextElementSibling]));
const heads = document.querySelectorAll("#marks th");

for (const row of rows) {
  const toggle = () => row.setAttribute("aria-expanded", reportOf.get(row).classList.toggle("open"));
  row.addEventListener("click", toggle);
  row.addEventListener("keydown", (event) => event.key === "Enter" && toggle());
}

heads.forEach((head, column) => head.addEventListener("click", () => {
  const sign = head.getAttribute("aria-sort") === "descending" ? 1 : -1;
  heads.forEach((other) => other.removeAttribute("aria-sort"));
  head.setAttribute("aria-sort", sign > 0 ? "ascending" : "descending");
  const value = (row) => row.cells[column].dataset.value;
  const isText = column === 0 || head.classList.contains("text");
  rows.sort((a, b) => sign * (isText ? value(a).localeCompare(value(b)) : value(a) - value(b)));
  document.querySelector("#marks tbody").append(...rows.flatMap((row) => [row, reportOf.get(row)]));
}));
